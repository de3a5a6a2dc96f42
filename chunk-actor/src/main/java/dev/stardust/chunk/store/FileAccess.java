package dev.stardust.chunk.store;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.nio.file.Path;

/** How a system reads and writes a file; {@link NativeFile} tells what each call does. */
interface FileAccess extends AutoCloseable {
    /** In the way of this host, with flags of open(2). */
    static FileAccess open(Path path, int flags) throws IOException {
        return HostSystem.IS_LINUX ? new LinuxFile(path, flags) : new JavaFile(path, flags);
    }

    long size() throws IOException;

    long readSome(long position, long address, long length) throws IOException;

    void write(long position, long address, long length) throws IOException;

    void punchHole(long position, long length) throws IOException;

    void sync() throws IOException;

    void statfs(long address) throws IOException;

    void truncate(long size) throws IOException;

    MappedMemory map(boolean writable) throws IOException;

    boolean tryLock() throws IOException;

    boolean tryLockShared() throws IOException;

    long nextData(long position) throws IOException;

    long nextHole(long position) throws IOException;

    @Override
    void close() throws IOException;
}
