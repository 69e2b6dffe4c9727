"""pyarrow writes a partitioned Parquet data set through S3, and reads it back. The argument is a node's address."""
# SPDX-License-Identifier: Apache-2.0
import sys

import pyarrow
import pyarrow.fs
import pyarrow.parquet

files = pyarrow.fs.S3FileSystem(endpoint_override=sys.argv[1], scheme="http", region="us-east-1", access_key="test",
                                secret_key="test-secret")
ids = list(range(300_000))
table = pyarrow.table({"id": ids, "part": [i % 2 for i in ids]})
pyarrow.parquet.write_to_dataset(table, "arrow/dataset", partition_cols=["part"], filesystem=files)
assert sorted(pyarrow.parquet.read_table("arrow/dataset", filesystem=files)["id"].to_pylist()) == ids

pyarrow.parquet.write_table(table.slice(0, 3), "arrow/dir/tiny.parquet", filesystem=files)
assert pyarrow.parquet.read_table("arrow/dir/tiny.parquet", filesystem=files) == table.slice(0, 3)
files.delete_dir("arrow/dir")
assert files.get_file_info("arrow/dir").type == pyarrow.fs.FileType.NotFound
