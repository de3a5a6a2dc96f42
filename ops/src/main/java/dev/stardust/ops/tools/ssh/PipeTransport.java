package dev.stardust.ops.tools.ssh;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.sshd.common.io.AbstractIoWriteFuture;
import org.apache.sshd.common.io.IoService;
import org.apache.sshd.common.io.IoSession;
import org.apache.sshd.common.io.IoWriteFuture;
import org.apache.sshd.common.util.buffer.Buffer;
import org.apache.sshd.common.util.closeable.AbstractCloseable;

/** Lets Apache SSHD write to a stream instead of a socket. Writes block, which limits the buffered output. */
final class PipeTransport extends AbstractCloseable implements IoSession {
    private static final SocketAddress ADDRESS = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);

    private final OutputStream out;
    private final Map<Object, Object> attributes = new ConcurrentHashMap<>();

    PipeTransport(OutputStream out) {
        this.out = out;
    }

    @Override
    public IoWriteFuture writeBuffer(Buffer buffer) throws IOException {
        try {
            synchronized (out) {
                out.write(buffer.array(), buffer.rpos(), buffer.available());
                out.flush();
            }
        } catch (IOException e) {
            close(true);
            throw e;
        }
        return AbstractIoWriteFuture.fulfilled(this, true);
    }

    @Override
    public void shutdownOutputStream() throws IOException {
        out.close();
    }

    @Override
    public long getId() {
        return 0;
    }

    @Override
    public SocketAddress getAcceptanceAddress() {
        return ADDRESS;
    }

    @Override
    public SocketAddress getRemoteAddress() {
        return ADDRESS;
    }

    @Override
    public SocketAddress getLocalAddress() {
        return ADDRESS;
    }

    @Override
    public Object getAttribute(Object key) {
        return attributes.get(key);
    }

    @Override
    public Object setAttribute(Object key, Object value) {
        return attributes.put(key, value);
    }

    @Override
    public Object setAttributeIfAbsent(Object key, Object value) {
        return attributes.putIfAbsent(key, value);
    }

    @Override
    public Object removeAttribute(Object key) {
        return attributes.remove(key);
    }

    /** Returns null, because no acceptor has created this transport. */
    @Override
    public IoService getService() {
        return null;
    }

    /** Only the library's own port forwarders pause their sockets. */
    @Override
    public void suspendRead() {
        throw new UnsupportedOperationException("the SSH connection cannot be paused");
    }

    @Override
    public void resumeRead() {
        throw new UnsupportedOperationException("the SSH connection cannot be paused");
    }
}
