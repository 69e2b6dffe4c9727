// Prints what JDBC's DatabaseMetaData says of the schema `public`, at the URL given.
// SPDX-License-Identifier: Apache-2.0
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;

public class Metadata {
    static void print(String title, ResultSet rows) throws SQLException {
        System.out.println(title);
        while (rows.next()) {
            for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) {
                String column = rows.getMetaData().getColumnLabel(i);
                boolean isEstimate = column.equalsIgnoreCase("CARDINALITY") || column.equalsIgnoreCase("PAGES");
                if (!isEstimate) System.out.print(rows.getString(i) + "|");
            }
            System.out.println();
        }
    }

    public static void main(String[] arguments) throws SQLException {
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            DatabaseMetaData metadata = connection.getMetaData();
            print("schemas", metadata.getSchemas(null, "%i%c%"));
            print("tables", metadata.getTables(null, "public", "%", null));
            print("columns", metadata.getColumns(null, "public", "%", "%"));
            print("primary keys", metadata.getPrimaryKeys(null, "public", "book"));
            print("imported keys", metadata.getImportedKeys(null, "public", "book"));
            print("exported keys", metadata.getExportedKeys(null, "public", "book"));
            print("indexes", metadata.getIndexInfo(null, "public", "book", false, true));
            print("row identifier", metadata.getBestRowIdentifier(null, "public", "book", 0, true));
            print("functions", metadata.getFunctions(null, "public", "%"));
            ResultSet rows = connection.createStatement().executeQuery("SELECT id, feeling, tags FROM author WHERE id = 1");
            rows.next();
            System.out.println(rows.getMetaData().isAutoIncrement(1) + " " + rows.getMetaData().getColumnTypeName(2));
            System.out.println(java.util.Arrays.toString((Object[]) rows.getArray(3).getArray()));
        }
    }
}
