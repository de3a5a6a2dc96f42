package dev.stardust.vm.worker.server;

import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.PackedLibrary;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.worker.protocol.LazyRam;
import java.io.IOException;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets the DAX window of a KVM VM map the files that containers have mounted. Wraps {@code src/memory/replace.c}, which
 * QEMU's preloaded library also uses.
 */
final class WindowReplacer {
    private static final Logger LOG = LoggerFactory.getLogger(WindowReplacer.class);

    /** {@code replace.h}; public only because jnr-ffi implements it from another class loader. */
    public interface Library {
        long replacer_begin(long window, byte[] list, byte[] path);

        void replacer_end(long replacer);
    }

    private static Library library;

    private long replacer;
    private boolean closed;

    private WindowReplacer() {}

    /** Listens until the window is closed. The VM does not wait for the library to load, and runs even if that fails. */
    static void attach(SharedWindow window, DaxWindow files, Path directory) {
        WindowReplacer created = new WindowReplacer();
        window.beforeClose(created::close);
        Background.shared().run("window-replacer", () -> {
            try {
                created.begin(window, files, directory);
            } catch (IOException | UnsatisfiedLinkError e) {
                LOG.warn(
                        "VM {} cannot share image layers with containers: {}", directory.getFileName(), e.getMessage());
            }
        });
    }

    private synchronized void begin(SharedWindow window, DaxWindow files, Path directory) throws IOException {
        if (closed) {
            return;
        }
        Path socket = directory.resolve(DaxWindow.SOCKET);
        replacer =
                library().replacer_begin(window.region().address(), LazyRam.text(files.list()), LazyRam.text(socket));
        if (replacer == 0) {
            throw new IOException("cannot listen at " + socket + ": " + Errno.text(Libc.errno()));
        }
    }

    private static synchronized Library library() throws IOException {
        if (library == null) {
            // The library's file is deleted after the first call, which links it.
            library = PackedLibrary.load(Library.class, LazyRam.LIBRARY, loaded -> loaded.replacer_end(0));
        }
        return library;
    }

    private synchronized void close() {
        closed = true;
        if (replacer != 0) {
            library.replacer_end(replacer);
            replacer = 0;
        }
    }
}
