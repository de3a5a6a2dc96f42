package dev.stardust.migration.page;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.libc.PackedLibrary;
import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.agrona.UnsafeApi;

/** Copies, clears and compares single 4 KiB pages at native addresses. The caller must have validated the addresses. */
@RunsIn(BOTH)
final class Pages {
    static final int SIZE = 4096;

    private static volatile PageLibrary library;

    private Pages() {}

    /** Loads lazily. In a static initializer, a temporarily full disk would break the class permanently. */
    static PageLibrary library() {
        PageLibrary loaded = library;
        return loaded != null ? loaded : load();
    }

    private static synchronized PageLibrary load() {
        try {
            if (library == null) {
                library = PackedLibrary.load(
                        PageLibrary.class, "libpages.so", loaded -> loaded.pages_condense(0, 0, 0, 0));
            }
            return library;
        } catch (IOException e) {
            throw new UncheckedIOException("cannot unpack libpages.so into the temporary directory", e);
        }
    }

    static void copy(long from, long to) {
        UnsafeApi.copyMemory(from, to, SIZE);
    }

    static void clear(long page) {
        UnsafeApi.setMemory(page, SIZE, (byte) 0);
    }

    static boolean isZero(long page) {
        for (int i = 0; i < SIZE; i += 64) {
            if (line(page + i) != 0) {
                return false;
            }
        }
        return true;
    }

    /** Returns the OR of the words of a 64-byte line, which is zero only for an all-zero line. */
    static long line(long address) {
        return UnsafeApi.getLong(address)
                | UnsafeApi.getLong(address + 8)
                | UnsafeApi.getLong(address + 16)
                | UnsafeApi.getLong(address + 24)
                | UnsafeApi.getLong(address + 32)
                | UnsafeApi.getLong(address + 40)
                | UnsafeApi.getLong(address + 48)
                | UnsafeApi.getLong(address + 56);
    }

    static boolean equal(long a, long b) {
        for (int i = 0; i < SIZE; i += 32) {
            long difference = (UnsafeApi.getLong(a + i) ^ UnsafeApi.getLong(b + i))
                    | (UnsafeApi.getLong(a + i + 8) ^ UnsafeApi.getLong(b + i + 8))
                    | (UnsafeApi.getLong(a + i + 16) ^ UnsafeApi.getLong(b + i + 16))
                    | (UnsafeApi.getLong(a + i + 24) ^ UnsafeApi.getLong(b + i + 24));
            if (difference != 0) {
                return false;
            }
        }
        return true;
    }
}
