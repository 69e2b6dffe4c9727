/* release.h - the number of this release, which no other file states. Formats go by cluster_version.h instead.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BASE_RELEASE_H
#define CAIRN_BASE_RELEASE_H

#define CAIRN_VERSION "0.5.0"

#endif
