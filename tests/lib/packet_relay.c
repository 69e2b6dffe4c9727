/* packet_relay.c - carries IP packets between TUN devices, with delay and loss. network.py builds and starts it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Usage: packet_relay DELAY_US LOSS FD …
 * The n-th descriptor is the host whose address ends in n. For each byte on its input, it prints how many packets it has carried
 * and dropped. It ends with its input. All packets wait equally long, so one queue keeps them in order. */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS_MAX = 254, MTU = 9000, QUEUE = 2048, IPV4_HEADER = 20, NS_PER_S = 1000000000 };

static struct packet {
    int64_t due_ns;
    ssize_t size;
    uint8_t bytes[MTU];
} queue[QUEUE];
static size_t queued, carried, dropped; /* since the start */
static struct pollfd hosts[1 + HOSTS_MAX] = {{.fd = STDIN_FILENO, .events = POLLIN}};
static unsigned host_count;

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static unsigned destination(const struct packet *p) { return p->bytes[IPV4_HEADER - 1]; }

static void receive(int fd, int64_t delay_ns, double loss)
{
    while (queued - carried < QUEUE) {
        struct packet *p = &queue[queued % QUEUE];
        p->size = read(fd, p->bytes, sizeof p->bytes);
        if (p->size < IPV4_HEADER) return;
        if (p->bytes[0] >> 4 != 4 || destination(p) == 0 || destination(p) > host_count) continue;
        p->due_ns = now_ns() + delay_ns;
        if (drand48() < loss) dropped++;
        else queued++;
    }
}

/* Returns the time until the next packet is due. */
static int64_t deliver(void)
{
    for (; carried < queued; carried++) {
        const struct packet *p = &queue[carried % QUEUE];
        int64_t left_ns = p->due_ns - now_ns();
        if (left_ns > 0) return left_ns;
        if (write(hosts[destination(p)].fd, p->bytes, (size_t)p->size) < 0) perror("packet_relay: write");
    }
    return NS_PER_S;
}

int main(int argc, char **argv)
{
    if (argc < 4 || argc > 3 + HOSTS_MAX) return 2;
    int64_t delay_ns = 1000 * strtol(argv[1], NULL, 10);
    double loss = strtod(argv[2], NULL);
    for (int i = 3; i < argc; i++)
        hosts[++host_count] = (struct pollfd){.fd = (int)strtol(argv[i], NULL, 10), .events = POLLIN};
    prctl(PR_SET_TIMERSLACK, 1); /* the default would add 50 µs to each wait */
    for (;;) {
        int64_t wait_ns = deliver();
        if (ppoll(hosts, 1 + host_count, &(struct timespec){wait_ns / NS_PER_S, wait_ns % NS_PER_S}, NULL) <= 0)
            continue;
        for (unsigned i = 1; i <= host_count; i++)
            if (hosts[i].revents != 0) receive(hosts[i].fd, delay_ns, loss);
        if (hosts[0].revents == 0) continue;
        if (getchar() == EOF) return 0;
        printf("%zu %zu\n", carried, dropped);
        fflush(stdout);
    }
}
