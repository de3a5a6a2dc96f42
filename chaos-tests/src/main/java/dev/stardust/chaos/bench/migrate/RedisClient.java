package dev.stardust.chaos.bench.migrate;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.charset.StandardCharsets;

/** A minimal client for Redis commands that have ASCII arguments and return a single value. */
final class RedisClient {
    private final DataInputStream in;
    private final OutputStream out;

    /** The caller closes the socket. */
    RedisClient(Socket socket) throws IOException {
        in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
        out = socket.getOutputStream();
    }

    /** Returns the response as text, or null for a missing value. */
    String call(String... arguments) throws IOException {
        StringBuilder request = new StringBuilder("*" + arguments.length + "\r\n");
        for (String argument : arguments) {
            request.append('$')
                    .append(argument.length())
                    .append("\r\n")
                    .append(argument)
                    .append("\r\n");
        }
        out.write(request.toString().getBytes(StandardCharsets.US_ASCII));
        byte type = in.readByte();
        String line = readLine();
        if (type == '-') {
            throw new IOException("Redis reports: " + line);
        }
        if (type != '$') {
            return line;
        }
        int length = Integer.parseInt(line);
        if (length < 0) {
            return null;
        }
        String value = new String(in.readNBytes(length), StandardCharsets.ISO_8859_1);
        readLine();
        return value;
    }

    private String readLine() throws IOException {
        StringBuilder line = new StringBuilder();
        for (byte next = in.readByte(); next != '\n'; next = in.readByte()) {
            line.append((char) next);
        }
        return line.toString().strip();
    }
}
