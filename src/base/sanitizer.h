/* sanitizer.h - defines WITH_ASAN and WITH_TSAN in builds with those sanitizers, which gcc and clang announce differently.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BASE_SANITIZER_H
#define CAIRN_BASE_SANITIZER_H

#ifndef __has_feature
#define __has_feature(name) 0 /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): gcc lacks it */
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
#define WITH_ASAN
#endif
#if defined(__SANITIZE_THREAD__) || __has_feature(thread_sanitizer)
#define WITH_TSAN
#endif

#endif
