/* names_preload.c - a name server of the test's own, through LD_PRELOAD. No real one is ever asked.
 * SPDX-License-Identifier: Apache-2.0
 *
 * NAMES_FILE names a file that is read for each look-up. Its lines are "HOST SECONDS ADDRESS": after so many seconds the host has that
 * IPv4 address, or the look-up fails for the time being, if the address is "-". Other names do not exist. */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int (*look_up_fn)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static int look_up_number(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    look_up_fn real;
    struct addrinfo numeric = hints != NULL ? *hints : (struct addrinfo){0};
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy(&real, &symbol, sizeof real);
    numeric.ai_flags = (numeric.ai_flags | AI_NUMERICHOST) & ~AI_ADDRCONFIG;
    return real(host, service, &numeric, out);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    char name[256], seconds[16], address[64];
    int result = look_up_number(host, service, hints, out);
    const char *path = getenv("NAMES_FILE");
    FILE *file = result != 0 && path != NULL && (hints == NULL || !(hints->ai_flags & AI_NUMERICHOST))
                     ? fopen(path, "r")
                     : NULL;
    if (file == NULL) return result;
    int found = 0;
    while (!found && fscanf(file, "%255s %15s %63s", name, seconds, address) == 3) found = strcmp(name, host) == 0;
    fclose(file);
    if (!found) return EAI_NONAME;
    sleep((unsigned)strtoul(seconds, NULL, 10));
    return strcmp(address, "-") == 0 ? EAI_AGAIN : look_up_number(address, service, hints, out);
}
