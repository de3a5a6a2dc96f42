package dev.stardust.chaos.linux;

import dev.stardust.chaos.bench.migrate.PostgresClient;
import java.io.IOException;
import java.net.Socket;

/** Inserts rows into the table "rows". The server must trust the client. */
final class PostgresRows implements RowWriter.Session {
    private final PostgresClient client;

    PostgresRows(Socket socket) throws IOException {
        client = new PostgresClient(socket);
    }

    @Override
    public String store(String row) throws IOException {
        return client.query("insert into rows values ('" + row + "') returning name");
    }
}
