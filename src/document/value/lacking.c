/* lacking.c - see lacking.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/lacking.h"

#include "document/value/document.h"

#define LACKS ": Cairn does not support "

static const struct {
    const char *remark, *names;
} features[] = {
    {LACKS "time series collections", "timeseries $_internalUnpackBucket $_unpackBucket"},
    {LACKS "encrypted collections", "encryptedFields encryptionInformation compactStructuredEncryptionData "
                                    "cleanupStructuredEncryptionData"},
    {LACKS "JavaScript", "$where $function $accumulator mapReduce mapreduce eval"},
    {LACKS "Atlas Search and vector search",
     "$search $searchMeta $vectorSearch $listSearchIndexes $rankFusion $scoreFusion $score "
     "createSearchIndexes dropSearchIndex updateSearchIndex listSearchIndexes"},
    {LACKS "MongoDB's plan cache and query settings",
     "planCacheClear planCacheClearFilters planCacheListFilters planCacheSetFilter setQuerySettings removeQuerySettings "
     "$planCacheStats $querySettings $queryStats"},
    {LACKS "MongoDB's sharding",
     "addShard addShardToZone removeShard removeShardFromZone listShards enableSharding shardCollection unshardCollection "
     "reshardCollection refineCollectionShardKey moveCollection moveChunk moveRange movePrimary mergeChunks split splitVector "
     "updateZoneKeyRange balancerStart balancerStop balancerStatus flushRouterConfig getShardMap getShardVersion isdbgrid "
     "analyzeShardKey checkMetadataConsistency $shardedDataDistribution $listSampledQueries"},
    {LACKS "managing a replica set",
     "replSetInitiate replSetReconfig replSetStepDown replSetStepUp replSetFreeze replSetMaintenance replSetResizeOplog "
     "replSetSyncFrom appendOplogNote setIndexCommitQuorum"},
    {LACKS "changing the server's settings through MongoDB's protocol",
     "setParameter setClusterParameter setDefaultRWConcern setFeatureCompatibilityVersion setUserWriteBlockMode"},
    {LACKS "managing the server through MongoDB's protocol",
     "autoCompact fsyncUnlock shutdown logRotate logApplicationMessage rotateCertificates dropConnections "
     "killAllSessionsByPattern invalidateUserCache configureFailPoint"},
    {LACKS "making a collection capped", "convertToCapped cloneCollectionAsCapped"},
    {LACKS "this kind of diagnostics",
     "profile top lockInfo dbHash dataSize filemd5 connPoolStats shardConnPoolStats listCommands validateDBMetadata "
     "getClusterParameter getDefaultRWConcern getDiagnosticData $listCatalog $listClusterCatalog $listSessions"},
};

const char *doc_lacking(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(features); i++)
        if (doc_name_in(name, features[i].names)) return features[i].remark;
    return "";
}
