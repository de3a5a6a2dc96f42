package dev.stardust.chunk.store;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.nio.file.Path;

/** The platform-specific file operations behind {@link NativeFile}, which documents them. */
interface FileAccess extends AutoCloseable {
    /** Opens a file with this platform's implementation, using the flags of open(2). */
    static FileAccess open(Path path, int flags) throws IOException {
        return HostSystem.IS_LINUX ? new LinuxFile(path, flags) : new JavaFile(path, flags);
    }

    long size() throws IOException;

    long readSome(long position, long address, long length) throws IOException;

    void write(long position, long address, long length) throws IOException;

    void punchHole(long position, long length) throws IOException;

    void sync() throws IOException;

    /** See {@link NativeFile#startWriteback}. */
    default void startWriteback(long position, long length) throws IOException {}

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
