// JDBC: batches, generated keys, server-side statements, fetch sizes, savepoints and large objects.
// SPDX-License-Identifier: Apache-2.0
import java.math.BigDecimal;
import java.sql.*;

public class WithJdbc {
    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }

    public static void main(String[] arguments) throws SQLException {
        String url = "jdbc:postgresql://127.0.0.1:" + System.getenv("PGPORT") + "/cairn";
        Timestamp due = Timestamp.valueOf("2024-01-02 03:04:05.678");
        try (Connection connection = DriverManager.getConnection(url, "cairn", "")) {
            connection.createStatement().execute(
                "CREATE TABLE invoice (id bigserial PRIMARY KEY, total numeric(10,2) CHECK (total >= 0), due timestamp)");
            connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
            connection.setAutoCommit(false);
            PreparedStatement insert = connection.prepareStatement(
                "INSERT INTO invoice (total, due) VALUES (?, ?)", Statement.RETURN_GENERATED_KEYS);
            for (int i = 1; i <= 50; i++) {
                insert.setBigDecimal(1, BigDecimal.valueOf(i, 2));
                insert.setTimestamp(2, due);
                insert.addBatch();
            }
            check(insert.executeBatch().length == 50, "batch");
            ResultSet keys = insert.getGeneratedKeys();
            check(keys.next() && keys.getLong("id") == 1, "generated keys");
            Savepoint savepoint = connection.setSavepoint();
            try {
                connection.createStatement().executeUpdate("UPDATE invoice SET total = -1");
                check(false, "the check constraint did not hold");
            } catch (SQLException error) {
                check(error.getSQLState().equals("23514"), error.toString());
                connection.rollback(savepoint);
            }
            connection.commit();

            PreparedStatement all = connection.prepareStatement("SELECT id FROM invoice ORDER BY id");
            PreparedStatement one = connection.prepareStatement("SELECT total, due FROM invoice WHERE id = ?");
            all.setFetchSize(8);
            int count = 0;
            for (ResultSet ids = all.executeQuery(); ids.next();) {
                one.setLong(1, ids.getLong(1));
                ResultSet row = one.executeQuery();
                check(row.next() && row.getBigDecimal(1).equals(BigDecimal.valueOf(++count, 2)), "total");
                check(row.getTimestamp(2).equals(due), "due");
            }
            check(count == 50, "fetch size");
            check(connection.getTransactionIsolation() == Connection.TRANSACTION_REPEATABLE_READ, "isolation");
            ResultSet primary = connection.getMetaData().getPrimaryKeys(null, "public", "invoice");
            check(primary.next() && primary.getString("COLUMN_NAME").equals("id"), "metadata");

            connection.createStatement().execute("CREATE FUNCTION halves(whole int, OUT low int, OUT high int) "
                + "LANGUAGE sql AS 'SELECT whole / 2, whole - whole / 2'");
            java.sql.CallableStatement halves = connection.prepareCall("{call halves(?, ?, ?)}");
            halves.setInt(1, 5);
            halves.registerOutParameter(2, java.sql.Types.INTEGER);
            halves.registerOutParameter(3, java.sql.Types.INTEGER);
            halves.execute();
            check(halves.getInt(2) == 2 && halves.getInt(3) == 3, "a function's outputs");
            java.sql.CallableStatement upper = connection.prepareCall("{? = call upper(?)}");
            upper.registerOutParameter(1, java.sql.Types.VARCHAR);
            upper.setString(2, "a");
            upper.execute();
            check(upper.getString(1).equals("A"), "a function's result");

            // Hibernate's @Lob makes these calls.
            String text = "large ".repeat(9000);
            connection.createStatement().execute("CREATE TABLE scan (image oid, words oid)");
            PreparedStatement store = connection.prepareStatement("INSERT INTO scan VALUES (?, ?)");
            store.setBlob(1, new java.io.ByteArrayInputStream(text.getBytes()));
            store.setClob(2, new javax.sql.rowset.serial.SerialClob(text.toCharArray()));
            store.execute();
            connection.commit();
            ResultSet scan = connection.createStatement().executeQuery("SELECT * FROM scan");
            check(scan.next() && scan.getBlob(1).length() == text.length(), "a blob");
            check(scan.getClob(2).getSubString(1, text.length()).equals(text), "a clob");
        }
    }
}
