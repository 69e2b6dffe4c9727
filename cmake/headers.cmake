# SPDX-License-Identifier: Apache-2.0
# Names the missing ones of the libraries that are linked without pkg-config, before the build would come to them.
foreach(header pg_query.h pg_query/pg_query.pb-c.h protobuf-c/protobuf-c.h isa-l/crc.h xxhash.h snappy-c.h libstemmer.h
               brotli/decode.h crypt.h)
  string(MAKE_C_IDENTIFIER HEADER_${header} path)
  find_file(${path} ${header})
  if(NOT ${path})
    message(SEND_ERROR "The library with the header ${header} is not installed")
  endif()
endforeach()
