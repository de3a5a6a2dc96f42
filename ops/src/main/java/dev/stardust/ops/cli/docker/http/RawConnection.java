package dev.stardust.ops.cli.docker.http;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.HttpChannel;
import org.eclipse.jetty.server.HttpConnection;
import org.eclipse.jetty.util.BufferUtil;
import org.eclipse.jetty.util.FutureCallback;

/** A connection that has left HTTP, for attach and exec. The end of its input leaves its output open. */
public final class RawConnection implements Closeable {
    private static final int BUFFER_BYTES = 64 << 10;

    private final HttpChannel channel;
    private final EndPoint endPoint;
    private final ByteBuffer received = BufferUtil.allocate(BUFFER_BYTES);

    RawConnection(HttpChannel channel, boolean upgrade, String contentType) throws IOException {
        this.channel = channel;
        endPoint = channel.getEndPoint();
        ByteBuffer early = ((HttpConnection) channel.getConnection()).onUpgradeFrom();
        if (early != null) {
            BufferUtil.append(received, early);
        }
        String status = upgrade ? "101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp" : "200 OK";
        output().write(("HTTP/1.1 " + status + "\r\nContent-Type: " + contentType + "\r\n\r\n")
                .getBytes(StandardCharsets.US_ASCII));
    }

    /** For one thread. A broken connection reads like its end. */
    public InputStream input() {
        return new InputStream() {
            @Override
            public int read() {
                return fill() ? received.get() & 0xff : -1;
            }

            @Override
            public int read(byte[] bytes, int from, int length) {
                if (!fill()) {
                    return -1;
                }
                int count = Math.min(length, received.remaining());
                received.get(bytes, from, count);
                return count;
            }
        };
    }

    private boolean fill() {
        try {
            while (!received.hasRemaining()) {
                BufferUtil.clear(received);
                int count = endPoint.fill(received);
                if (count < 0) {
                    return false;
                } else if (count == 0) {
                    FutureCallback readable = new FutureCallback();
                    endPoint.fillInterested(readable);
                    readable.block();
                }
            }
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** For one thread, and unbuffered. */
    public OutputStream output() {
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value});
            }

            @Override
            public void write(byte[] bytes, int from, int length) throws IOException {
                FutureCallback written = new FutureCallback();
                endPoint.write(written, ByteBuffer.wrap(bytes, from, length));
                written.block();
            }
        };
    }

    @Override
    public void close() {
        channel.abort(new org.eclipse.jetty.io.EofException("the raw stream has ended"));
    }
}
