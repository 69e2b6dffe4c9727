/* status_files.c - what `cairn status` says about files.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/files/status_files.h"

#include <inttypes.h>

#include "cli/files/remote.h"

void status_print_files(const json_t *files)
{
    char first[32], second[32], third[32];
    if (files == NULL) return;
    printf("\nFiles: %s chunks; with redundancy %s, in %s of volume files\n",
           cli_thousands(remote_number(files, "chunks"), first),
           cli_bytes(remote_number(files, "fragment_bytes"), second),
           cli_bytes(remote_number(files, "volume_bytes"), third));
    if (remote_number(files, "cold_bytes") + remote_number(files, "cold_waiting_bytes") != 0)
        printf("  The cold store holds %s more, and %s are on their way\n",
               cli_bytes(remote_number(files, "cold_bytes"), first),
               cli_bytes(remote_number(files, "cold_waiting_bytes"), second));
    if (remote_number(files, "checked_percent") < 100)
        printf("  The nodes have changed: %" PRIu64 " %% of the chunks have been checked since\n",
               remote_number(files, "checked_percent"));
    if (remote_number(files, "misplaced") != 0)
        printf("  %s chunks wait to be repaired or moved\n", cli_thousands(remote_number(files, "misplaced"), first));
    if (remote_number(files, "damaged") + remote_number(files, "repaired") + remote_number(files, "moved") != 0)
        printf("  Fragments since the nodes started: %s found damaged, %s repaired, %s moved\n",
               cli_thousands(remote_number(files, "damaged"), first),
               cli_thousands(remote_number(files, "repaired"), second),
               cli_thousands(remote_number(files, "moved"), third));
}
