// A lookup connector for flink_job.py, as conda-forge's Flink has none. Each task holds the auctions of a CSV file in a hash table.
// That is what Flink's connectors do with `lookup.cache = FULL`, its fastest way to look rows up.
// SPDX-License-Identifier: Apache-2.0
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.table.connector.source.DynamicTableSource;
import org.apache.flink.table.connector.source.LookupTableSource;
import org.apache.flink.table.connector.source.lookup.LookupFunctionProvider;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.factories.DynamicTableSourceFactory;
import org.apache.flink.table.functions.FunctionContext;
import org.apache.flink.table.functions.LookupFunction;

public class CsvLookup implements DynamicTableSourceFactory {
    public String factoryIdentifier() { return "csv-lookup"; }
    public Set<ConfigOption<?>> requiredOptions() { return Set.of(); }
    public Set<ConfigOption<?>> optionalOptions() { return Set.of(); }

    public DynamicTableSource createDynamicTableSource(Context context) {
        return new Source(context.getCatalogTable().getOptions().get("path"));
    }

    private record Source(String path) implements LookupTableSource {
        public DynamicTableSource copy() { return this; }
        public String asSummaryString() { return path; }

        public LookupRuntimeProvider getLookupRuntimeProvider(LookupContext context) {
            return LookupFunctionProvider.of(new ById(path, context.getKeys()));
        }
    }

    /** The planner adds the columns that are compared with constants to the key, and expects only rows that match those too. */
    public static class ById extends LookupFunction {
        private final String path;
        private final int[][] keys;
        private transient Map<Integer, List<RowData>> rows;

        ById(String path, int[][] keys) {
            this.path = path;
            this.keys = keys;
        }

        @Override
        public void open(FunctionContext context) throws IOException {
            rows = new HashMap<>();
            for (String line : Files.readAllLines(Path.of(path))) {
                String[] fields = line.split(",");
                GenericRowData row = new GenericRowData(fields.length);
                for (int i = 0; i < fields.length; i++) row.setField(i, Integer.valueOf(fields[i]));
                rows.put(row.getInt(0), List.of(row));
            }
        }

        public Collection<RowData> lookup(RowData key) {
            List<RowData> found = rows.getOrDefault(key.getInt(0), List.of());
            for (int k = 1; k < keys.length && !found.isEmpty(); k++)
                if (found.get(0).getInt(keys[k][0]) != key.getInt(k)) return List.of();
            return found;
        }
    }
}
