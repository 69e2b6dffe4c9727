/* rules.c - which alerts follow from the state of a cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/alert/rules.h"

const struct alert_rule alert_rules[ALERT_KINDS] = {
    [ALERT_MAJORITY_LOST] = {"MajorityLost", "critical", 2,
                             "Some partitions have lost a majority of their replicas, and serve no requests.",
                             "Start the nodes that are down, or mend the network. If they are gone for good, run "
                             "'cairn recover'."},
    [ALERT_NODE_DOWN] = {"NodeDown", "critical", 2, "The node does not answer.",
                         "Start it, or mend the network. If it is gone for good, run 'cairn node decommission'."},
    [ALERT_NODE_CRASHED] = {"NodeCrashed", "warning", 0,
                            "The node has started again after a crash within the last day.",
                            "crash.txt in its data directory has the stack. Report it, with 'cairn debug bundle'."},
    [ALERT_TOO_FEW_REPLICAS] =
        {"TooFewReplicas", "warning", 10, "Some partitions have fewer replicas than wanted, and none is being copied.",
         "Run 'cairn rebalance --explain' to see why, and 'cairn moves resume' if moves are paused."},
    [ALERT_DISK_DAMAGED] =
        {"DiskDamaged", "critical", 0, "The node has found damaged data on its disk.",
         "'cairn status' shows the repair. Check the disk, and replace the node if it happens again."},
    [ALERT_DISK_FILLING] = {"DiskFilling", "critical", 0,
                            "The node's free disk space is below four times disk-reserve, at which writes are refused.",
                            "Free some space, enlarge the disk, or add a node."},
    [ALERT_DISK_LOW] =
        {"DiskLow", "warning", 0, "Only a small share of the node's disk is free.",
         "Free some space, enlarge the disk, or add a node. 'cairn alerts disk-free' changes the limit."},
    [ALERT_DISK_RUNNING_OUT] =
        {"DiskRunningOut", "warning", 0,
         "The node's free disk space falls steadily, and at this rate runs out within two days or sooner.",
         "The metric cairn_disk_full_in_seconds says when. Find what grows, enlarge the disk, or add a node."},
    [ALERT_DISK_SLOW] = {"DiskSlow", "warning", 2, "Writes to the node's disk stall.",
                         "Check the disk and what else uses it. 'cairn node drain' moves the replicas away."},
    [ALERT_CLOCK_OFF] = {"ClockOff", "warning", 2, "The node's clock differs from those of the other nodes.",
                         "Check its time synchronization."},
    [ALERT_REPLICA_DIVERGED] = {"ReplicaDiverged", "critical", 2,
                                "A replica on the node has stopped, or holds other data than its peers.",
                                "'cairn status' names it. It is rebuilt by itself; if it stays, replace the node."},
    [ALERT_REPLICA_LAGGING] = {"ReplicaLagging", "warning", 2, "A replica on the node is behind and does not catch up.",
                               "Check the node's load, disk and network. 'cairn status' names the partition."},
    [ALERT_ASYNCHRONOUS_LOSS] =
        {"AsynchronousLoss", "warning", 5,
         "A failover within the last day may have lost acknowledged writes of an asynchronous table.",
         "'cairn status' names the entries. Have the application repeat them."},
    [ALERT_HOT_KEY] = {"HotKey", "warning", 2, "One key takes over half of the node's load.",
                       "'cairn hot' names the key, and says what helps."},
    [ALERT_LONG_TRANSACTION] =
        {"LongTransaction", "warning", 0,
         "A transaction of one of the node's clients has held locks or a snapshot for a long time.",
         "Look for it in the SQL relations cairn.holds and cairn.locks, or for all projects with 'cairn top', and end its client."},
    [ALERT_CERTIFICATE_EXPIRING] = {"CertificateExpiring", "warning", 0,
                                    "The node's certificate, or its authority, is near the end of its life.",
                                    "Renew it with 'cairn cert'. The node needs no restart."},
    [ALERT_BACKUP_OVERDUE] =
        {"BackupOverdue", "warning", 0, "The last good backup is older than expected, or there is none.",
         "Run 'cairn backup schedule show', or look at the output of the command that makes backups. 'cairn backup expect' "
         "changes the limit for commands."},
    [ALERT_BACKUP_FAILING] = {"BackupFailing", "warning", 0,
                              "The schedule keeps failing to make, verify or remove backups.",
                              "'cairn backup schedule show' gives the cause."},
    [ALERT_BACKUP_DAMAGED] =
        {"BackupDamaged", "critical", 0, "A verification has found damage in a backup or in the archive.",
         "'cairn status' names the object. Check the storage, make a backup, and run 'cairn backup verify' again. A "
         "schedule does the last two by itself."},
    [ALERT_BACKUP_KEY_LOST] =
        {"BackupKeyLost", "critical", 2,
         "The schedule's key file on the node is missing or has another key. No backup can be restored without the original key.",
         "Before any node restarts, put the original file back, from another node or from your copy. If there is none, run "
         "'cairn backup schedule set' now, with a new key file and a new place."},
    [ALERT_PROJECT_FILLS_DISK] =
        {"ProjectFillsDisk", "warning", 0,
         "A project's history is filling the node's disk. The project loses that history, and its writes may be refused.",
         "Have it rewrite less, and end its old transactions and unused replication slots; or enlarge the disk."},
    [ALERT_ARCHIVE_LAGGING] =
        {"ArchiveLagging", "critical", 2,
         "The archive is over a minute behind, so recent writes could not be restored.",
         "'cairn status' gives the cause. Mend the storage or its keys, or start the archiver. 'cairn backup "
         "end-archive' turns off an archive that no schedule keeps."},
    [ALERT_STANDBY_LAGGING] =
        {"StandbyLagging", "critical", 2,
         "The standby is over a minute behind, so a promotion would lose the primary's recent writes.",
         "'cairn standby show' gives the cause if it lies here. Otherwise the primary's archive has stopped: look at the "
         "primary, and promote the standby if that is lost."},
    [ALERT_COLD_STORE_FAILING] =
        {"ColdStoreFailing", "critical", 2,
         "A node can't use the cold store. Cold data may be unreadable, and old data stays on the nodes' disks.",
         "'cairn cold show' gives each node's cause. Mend the store, the network, or the nodes' keys."},
    [ALERT_COLD_DATA_MISSING] =
        {"ColdDataMissing", "critical", 0, "The cold store has lost objects, so some files or records can't be read.",
         "Stop whatever deletes them, such as a lifecycle rule of the store. Put them back, or restore the data from a backup."},
    [ALERT_COLD_MOVES_LAGGING] =
        {"ColdMovesLagging", "warning", 300, "Data has waited for over an hour to move to the cold store, or back.",
         "'cairn cold show' says how much. Check the speed of the store and of the network, and 'cairn moves rate'."},
    [ALERT_JOB_FAILING] =
        {"JobFailing", "warning", 5,
         "A continuous view or a topology keeps failing, the last run of a schedule has failed, or a job has failed within five minutes.",
         "'cairn job list' names the job, and 'cairn job logs' shows why."},
    [ALERT_HOLD_GROWING] =
        {"HoldGrowing", "warning", 0,
         "The changes or dropped tables that are kept for a reader have reached half of hold-limit, or have been given up; or a node's disk is too "
         "full for the retentions and for readers that are behind.",
         "The SQL relation cairn.holds names it. Start the reader or the archiver, drop its replication slot, or free some space."},
    [ALERT_SLOT_LAGGING] = {"SlotLagging", "warning", 2, "The reader of a replication slot is far behind, or gone.",
                            "Start the reader, or drop the slot. 'cairn alerts lag' changes the limit."},
    [ALERT_VIEW_LAGGING] =
        {"ViewLagging", "warning", 2, "A continuous view or a topology is far behind its input.",
         "'cairn job show' says whether it fails, or only has too much to do. 'cairn alerts lag' changes the limit."},
    [ALERT_LATE_ROWS] =
        {"LateRows", "warning", 0, "A continuous view has left out rows that came too late, within five minutes.",
         "cairn.late_rows lists them. Raise the view's option watermark, or idle_timeout if an input was silent."},
    [ALERT_AGEING_BEHIND] =
        {"AgeingBehind", "warning", 2,
         "A table's partitions are not made or dropped on time, or its expired rows stay.",
         "The SQL relation cairn.ageing in its database gives the reason. 'cairn alerts lag' changes the limit."},
    [ALERT_CONSUMER_LAGGING] =
        {"ConsumerLagging", "warning", 2, "A consumer group has left records unread for a long time.",
         "Start or add consumers, or delete the group if it is no longer used. 'cairn alerts lag' changes the limit."},
    [ALERT_GOAL_UNMET] = {"GoalUnmet", "warning", 5,
                          "The cluster lacks the nodes for some table's home region or survival goal.",
                          "'cairn status' names the table and what it needs. Add nodes, or change the goal."},
    [ALERT_NODE_REPLACED] =
        {"NodeReplaced", "critical", 10,
         "An empty node has taken the node's address, and not all of its replicas and chunks are rebuilt elsewhere.",
         "If its disk is only not mounted, mount it and restart the node. Otherwise it is retired once all is rebuilt; "
         "'cairn status' shows what is left. 'cairn node decommission' or 'cairn recover' gives that up."},
    [ALERT_OTHER_CLUSTER] =
        {"OtherCluster", "critical", 0, "Members of another cluster expect one of theirs at the node's address.",
         "If the node lost its disk and founded this cluster by mistake, start it with an empty directory and --join. "
         "Otherwise decommission that member in the other cluster."},
};

/* What a fault of a node explains of the same node's other faults. An earlier row takes a later one. */
static const struct {
    enum alert_kind cause;
    uint64_t explains;
} explanations[] = {
    {ALERT_DISK_DAMAGED,
     ALERT_BIT(ALERT_DISK_SLOW) | ALERT_BIT(ALERT_REPLICA_DIVERGED) | ALERT_BIT(ALERT_REPLICA_LAGGING)},
    {ALERT_DISK_FILLING, ALERT_BIT(ALERT_DISK_SLOW) | ALERT_BIT(ALERT_REPLICA_LAGGING) | ALERT_BIT(ALERT_DISK_LOW) |
                             ALERT_BIT(ALERT_DISK_RUNNING_OUT)},
    {ALERT_DISK_RUNNING_OUT, ALERT_BIT(ALERT_DISK_LOW)},
    {ALERT_DISK_SLOW, ALERT_BIT(ALERT_REPLICA_LAGGING)},
    {ALERT_CLOCK_OFF, ALERT_BIT(ALERT_REPLICA_LAGGING) | ALERT_BIT(ALERT_CERTIFICATE_EXPIRING)},
    {ALERT_REPLICA_DIVERGED, ALERT_BIT(ALERT_REPLICA_LAGGING)},
};

static void add(struct buf *out, enum alert_kind kind, uint64_t node, uint64_t consequences)
{
    struct finding finding = {kind, node, consequences};
    buf_put(out, &finding, sizeof finding);
}

static void evaluate_node(const struct node_facts *node, struct buf *out)
{
    uint64_t faults = node->faults, consequences[ALERT_KINDS] = {0};
    for (size_t i = 0; i < ARRAY_COUNT(explanations); i++) {
        if (!(faults & ALERT_BIT(explanations[i].cause))) continue;
        consequences[explanations[i].cause] = faults & explanations[i].explains;
        faults &= ~explanations[i].explains;
    }
    for (enum alert_kind kind = 0; kind < ALERT_KINDS; kind++)
        if (faults & ALERT_BIT(kind)) add(out, kind, node->id, consequences[kind]);
}

void alert_evaluate(const struct cluster_facts *facts, struct buf *out_findings)
{
    uint64_t of_outage = ALERT_BIT(ALERT_TOO_FEW_REPLICAS) |
                         (facts->lost_writes ? ALERT_BIT(ALERT_ASYNCHRONOUS_LOSS) : 0);
    uint64_t anywhere = 0;
    for (size_t i = 0; i < facts->node_count; i++) {
        const struct node_facts *node = &facts->nodes[i];
        anywhere |= node->faults;
        if (!(node->faults & ALERT_BIT(ALERT_NODE_DOWN))) evaluate_node(node, out_findings);
        else if (node->faults & ALERT_BIT(ALERT_NODE_REPLACED))
            add(out_findings, ALERT_NODE_REPLACED, node->id, of_outage | ALERT_BIT(ALERT_NODE_DOWN));
        else if (facts->without_majority == 0) add(out_findings, ALERT_NODE_DOWN, node->id, of_outage);
    }
    if (facts->backup_overdue) add(out_findings, ALERT_BACKUP_OVERDUE, 0, 0);
    if (facts->backup_failing) add(out_findings, ALERT_BACKUP_FAILING, 0, 0);
    if (facts->backup_damaged) add(out_findings, ALERT_BACKUP_DAMAGED, 0, 0);
    if (facts->archive_lagging) add(out_findings, ALERT_ARCHIVE_LAGGING, 0, 0);
    if (facts->standby_lagging) add(out_findings, ALERT_STANDBY_LAGGING, 0, 0);
    if (facts->cold_missing) add(out_findings, ALERT_COLD_DATA_MISSING, 0, 0);
    if (facts->cold_failing)
        add(out_findings, ALERT_COLD_STORE_FAILING, 0, facts->cold_lagging ? ALERT_BIT(ALERT_COLD_MOVES_LAGGING) : 0);
    else if (facts->cold_lagging) add(out_findings, ALERT_COLD_MOVES_LAGGING, 0, 0);
    if (facts->hold_growing) add(out_findings, ALERT_HOLD_GROWING, 0, 0);
    for (enum alert_kind kind = 0; kind < ALERT_KINDS; kind++)
        if (facts->lagging_readers & ALERT_BIT(kind)) add(out_findings, kind, 0, 0);
    if (facts->jobs_failing) add(out_findings, ALERT_JOB_FAILING, 0, 0);
    if (facts->goal_unmet) add(out_findings, ALERT_GOAL_UNMET, 0, 0);
    if (facts->without_majority != 0) add(out_findings, ALERT_MAJORITY_LOST, 0, of_outage | ALERT_BIT(ALERT_NODE_DOWN));
    if (anywhere & ALERT_BIT(ALERT_NODE_DOWN)) return;
    if (facts->lost_writes) add(out_findings, ALERT_ASYNCHRONOUS_LOSS, 0, 0);
    bool repairing = anywhere & (ALERT_BIT(ALERT_DISK_DAMAGED) | ALERT_BIT(ALERT_DISK_FILLING));
    if (facts->short_of_replicas != 0 && !repairing) add(out_findings, ALERT_TOO_FEW_REPLICAS, 0, 0);
}
