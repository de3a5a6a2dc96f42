package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.nio.file.Path;

/** A unix socket that is listened at, for this user alone, with connections whose calls wait. */
public interface LocalListener extends AutoCloseable {
    /** Listens there in the way of this host; a socket that a dead process left is replaced, one in use is refused. */
    static LocalListener at(Path path, int backlog) {
        return HostSystem.IS_LINUX ? new LinuxListener(path, backlog) : new JavaListener(path, backlog);
    }

    /** The next connection; null after that time, which is for ever if it is negative, or after {@link #wake}. One thread. */
    Connection accept(int timeoutMs) throws IOException;

    /** Ends the wait of {@link #accept}, or else the next one, so that this can be closed. */
    void wake();

    /** Listens no more; the socket's file stays. */
    @Override
    void close();

    /** One thread may receive while another sends. */
    interface Connection extends AutoCloseable {
        /** How many bytes came, at least one; less at the end. */
        long receive(long address, long length);

        /** How many bytes went; negative if the other side is gone. */
        long send(long address, long length);

        /** Ends both, also while they wait. */
        void hangUp();

        /** Once nobody uses it. */
        @Override
        void close();
    }
}
