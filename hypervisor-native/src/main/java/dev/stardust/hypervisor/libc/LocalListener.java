package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.nio.file.Path;

/** A listening Unix socket that only this user can access. Its connections use blocking I/O. */
public interface LocalListener extends AutoCloseable {
    /**
     * Listens on a path with the implementation for this host. A stale socket is replaced, and one in use is refused.
     */
    static LocalListener at(Path path, int backlog) {
        return HostSystem.IS_LINUX ? new LinuxListener(path, backlog) : new JavaListener(path, backlog);
    }

    /**
     * Returns the next connection, or null after the timeout or after {@link #wake}. A negative timeout waits forever.
     * Call from one thread only.
     */
    Connection accept(int timeoutMs) throws IOException;

    /** Unblocks the current or next {@link #accept}, so that the listener can be closed. */
    void wake();

    /** Stops listening. The socket file remains. */
    @Override
    void close();

    /** A blocking Unix socket connection. One thread may receive while another sends. */
    interface Connection extends AutoCloseable {
        /** Returns the number of bytes received, or less than 1 at the end of the stream. */
        long receive(long address, long length);

        /** Returns the number of bytes sent, or a negative value if the peer has disconnected. */
        long send(long address, long length);

        /** Shuts down both directions and unblocks pending calls. */
        void hangUp();

        /** Closes the connection. No thread may be using it. */
        @Override
        void close();
    }
}
