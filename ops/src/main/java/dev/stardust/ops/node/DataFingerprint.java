package dev.stardust.ops.node;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Distinguishes a data directory from its copies, by properties that copying does not preserve.
 *
 * @param file stores the fingerprint
 * @param root the machine's root directory
 */
record DataFingerprint(Path data, Path file, Path root) {
    private static final Logger LOG = LoggerFactory.getLogger(DataFingerprint.class);
    private static final String REFUSED = "refused";

    /** Whether this is provably the directory in which {@link #accept} was last called. */
    boolean matches() {
        return read(file).isPresent() && read(file).equals(current());
    }

    boolean isRefused() {
        return read(file).filter(REFUSED::equals).isPresent();
    }

    void accept() {
        store(current().orElse("unknown"));
    }

    void refuse() {
        store(REFUSED);
    }

    private Optional<String> current() {
        try {
            // Java 17 cannot read a birth time. A change time serves as well, because no copy can set it.
            String directory = data.toRealPath() + " " + Files.getAttribute(data, "unix:ino") + " "
                    + Files.getAttribute(DataLayout.identity(data), "unix:ctime") + " "
                    + read(root.resolve("etc/machine-id")).orElse("");
            // A cloned disk keeps all of that. Without the DMI id, which needs root, only the same boot is proof.
            return read(root.resolve("sys/class/dmi/id/product_uuid"))
                    .or(() -> read(root.resolve("proc/sys/kernel/random/boot_id")))
                    .map(machine -> (directory + " " + machine).getBytes(StandardCharsets.UTF_8))
                    .map(all -> UUID.nameUUIDFromBytes(all).toString());
        } catch (IOException | UnsupportedOperationException e) {
            return Optional.empty();
        }
    }

    /** Only logs a failure, because a node must start on a full disk. */
    private void store(String value) {
        try {
            if (!read(file).equals(Optional.of(value))) {
                AtomicWrite.to(file).durable().write(value + "\n");
            }
        } catch (IOException e) {
            LOG.warn("cannot write {}: {}", file, e.toString());
        }
    }

    private static Optional<String> read(Path path) {
        try {
            return Files.readAllLines(path).stream().findFirst();
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
