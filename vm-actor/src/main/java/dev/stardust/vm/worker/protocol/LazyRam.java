package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.PackedLibrary;
import dev.stardust.hypervisor.memory.Arrival;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.function.ToLongFunction;

/**
 * Lazy loading of the RAM or DAX window of a KVM VM whose files are still being fetched. Runs in the worker and wraps the
 * userfaultfd handler in {@code src/memory/arrive.c}.
 */
public final class LazyRam implements Arrival {
    public static final Path DEVICE = Path.of("/dev/userfaultfd");

    /** USERFAULTFD_IOC_NEW, the only operation of that device. */
    public static final long NEW_USERFAULTFD = 0xAA00;

    /** From {@code linux/userfaultfd.h}: USERFAULTFD_IOC_NEW, UFFDIO_API, UFFDIO_REGISTER, UFFDIO_WAKE. */
    public static long[] ioctls() {
        return new long[] {NEW_USERFAULTFD, 0xC018_AA3FL, 0xC020_AA00L, 0x8010_AA02L};
    }

    public static final String LIBRARY = "/dev/stardust/vm/worker/protocol/libarrive.so";

    /** {@code arrive.h}; public only because jnr-ffi implements it from another class loader. */
    public interface Library {
        long arrival_begin(long ram, long bytes, byte[] base, byte[] here, byte[] wanted, int once);

        long arrival_begin_window(long memory, long bytes, byte[] list, byte[] here, byte[] wanted, int once);

        void arrival_merge();

        int arrival_is_whole(long arrival);

        void arrival_end(long arrival);
    }

    private final Library library;
    private long arrival;

    /** @param once whether the process then gives up the right to create another userfaultfd */
    public LazyRam(GuestMemory memory, Path base, Path directory, boolean once, boolean merges) throws IOException {
        this(loaded -> {
            if (merges) {
                loaded.arrival_merge();
            }
            return loaded.arrival_begin(
                    memory.address(),
                    memory.sizeBytes(),
                    text(base),
                    text(LazyFile.here(base)),
                    text(LazyFile.wanted(directory)),
                    once ? 1 : 0);
        });
    }

    public LazyRam(SharedWindow memory, DaxWindow files, Path directory, boolean once) throws IOException {
        this(loaded -> loaded.arrival_begin_window(
                memory.region().address(),
                files.sizeBytes(),
                text(files.list()),
                text(files.here()),
                text(LazyFile.wanted(DaxWindow.readerDirectory(directory))),
                once ? 1 : 0));
    }

    private LazyRam(ToLongFunction<Library> begin) throws IOException {
        library = PackedLibrary.load(Library.class, LIBRARY, loaded -> arrival = begin.applyAsLong(loaded));
        if (arrival == 0) {
            throw new IOException("cannot load the VM's memory lazily (" + Errno.text(Libc.errno())
                    + "): start the node with --lazy-from-mib off");
        }
    }

    /** Whether workers on this host can use userfaultfd. */
    public static boolean isPossible() {
        try {
            FileChannel.open(DEVICE, StandardOpenOption.READ, StandardOpenOption.WRITE)
                    .close();
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    public static byte[] text(Object value) {
        return (value + "\0").getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public synchronized boolean isWhole() {
        return arrival != 0 && library.arrival_is_whole(arrival) != 0;
    }

    @Override
    public synchronized void close() {
        if (arrival != 0) {
            library.arrival_end(arrival);
            arrival = 0;
        }
    }
}
