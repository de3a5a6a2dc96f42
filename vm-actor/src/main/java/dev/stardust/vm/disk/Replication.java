package dev.stardust.vm.disk;

import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** The path of a replicated disk's writes in a worker. Its methods throw {@link #waits} instead of blocking for long. */
interface Replication extends AutoCloseable {
    /** A wait of this length is reported in the VM's status. */
    long USUAL_NS = TimeUnit.SECONDS.toNanos(5);

    void write(long offset, long address, int length) throws IOException;

    void zero(long offset, long length) throws IOException;

    /** Returns once other hosts have the earlier writes too. */
    void flush() throws IOException;

    @Override
    void close() throws IOException;

    static BackendWaitException waits() {
        return new BackendWaitException(
                "waiting for its disk writes to be replicated to other hosts",
                USUAL_NS,
                new IOException("the node has not replicated the previous writes yet"));
    }
}
