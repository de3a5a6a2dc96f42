package dev.stardust.chaos.bench.migrate;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** A minimal client for version 3.0 of PostgreSQL's protocol. The server must trust the user "postgres". */
final class PostgresClient {
    private static final int VERSION_3_0 = 3 << 16;

    /** A data row starts with the number of columns and the length of the first. */
    private static final int ROW_HEADER = Short.BYTES + Integer.BYTES;

    private final DataInputStream in;
    private final OutputStream out;

    /** Logs in. The caller closes the socket. */
    PostgresClient(Socket socket) throws IOException {
        in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
        out = socket.getOutputStream();
        byte[] user = "user\0postgres\0\0".getBytes(StandardCharsets.US_ASCII);
        int length = 2 * Integer.BYTES + user.length;
        out.write(ByteBuffer.allocate(length)
                .putInt(length)
                .putInt(VERSION_3_0)
                .put(user)
                .array());
        awaitReady();
    }

    /** Runs and commits statements that select one column. Returns the last row, or null if there is none. */
    String query(String sql) throws IOException {
        byte[] query = (sql + "\0").getBytes(StandardCharsets.US_ASCII);
        int length = Integer.BYTES + query.length;
        out.write(ByteBuffer.allocate(1 + length)
                .put((byte) 'Q')
                .putInt(length)
                .put(query)
                .array());
        return awaitReady();
    }

    private String awaitReady() throws IOException {
        String row = null;
        while (true) {
            byte type = in.readByte();
            String body = new String(in.readNBytes(in.readInt() - Integer.BYTES), StandardCharsets.ISO_8859_1);
            if (type == 'E') {
                throw new IOException("PostgreSQL reports: " + body.replace('\0', ' '));
            } else if (type == 'D') {
                row = body.substring(ROW_HEADER);
            } else if (type == 'Z') {
                return row;
            }
        }
    }
}
