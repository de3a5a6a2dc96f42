package dev.stardust.vm.host.move;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaEncryption;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the written blocks of the disks and volumes that have left this host, so that they need not be sent if they
 * return. Each is the disk's top delta file, and serves only the same disk. The sender compares every block by its
 * hash, so a kept file may be of any age. Thread-safe; methods block.
 */
public final class KeptDisks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(KeptDisks.class);
    private static final Duration LIFE = Duration.ofDays(1);
    private static final long CLEANUP_INTERVAL_MS = 60_000;

    /** The files take at most one part in this many of the disk space that would otherwise be free. */
    private static final int FREE_SPACE_DIVISOR = 4;

    /** Sending less than this is faster than comparing it. */
    private static final long MIN_BYTES = 1 << 20;

    private static final Pattern FILE_NAME = Pattern.compile("(.+)\\.(volume|[0-9]{1,3})\\.[0-9a-f]+");

    private final Path directory;
    private final Supplier<ClusterState> cluster;
    private final Lane cleaner = Background.shared().lane("kept-disks");

    public KeptDisks(Path data, Supplier<ClusterState> cluster) {
        this.directory = DataLayout.keptDisks(data);
        this.cluster = cluster;
        cleaner.every(CLEANUP_INTERVAL_MS, "deleting the copies of departed disks", () -> {
            try {
                evict(directory.toFile().getUsableSpace(), Instant.now());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    /** The name differs from that of any earlier or later namesake. Empty if the cluster has no such VM or volume. */
    private Optional<String> fileName(DiskName disk) {
        ClusterState state = cluster.get();
        Optional<String> id = disk.isVolume()
                ? state.find(Kind.VOLUMES, disk.owner()).map(volume -> String.valueOf(volume.id()))
                : state.find(Kind.VMS, disk.owner())
                        .map(vm -> String.valueOf(vm.spec().id()));
        return id.map(value -> Blake3.hash(value.getBytes(StandardCharsets.UTF_8)))
                .map(hash -> disk.owner() + "." + (disk.isVolume() ? "volume" : disk.number()) + "." + hash.hex());
    }

    private boolean hasOwner(Path file) {
        String name = file.getFileName().toString();
        Matcher parts = FILE_NAME.matcher(name);
        return parts.matches()
                && fileName(
                                parts.group(2).equals("volume")
                                        ? DiskName.ofVolume(parts.group(1))
                                        : new DiskName(parts.group(1), Integer.parseInt(parts.group(2))))
                        .equals(Optional.of(name));
    }

    /** Keeps the data of a disk that is about to be deleted. Logs a failure. */
    synchronized void keep(DiskName disk, DiskLayers layers) {
        Path delta = layers.delta(layers.top());
        try {
            Optional<Path> kept = fileName(disk).map(directory::resolve);
            if (HostSystem.IS_LINUX && kept.isPresent() && isWorthKeeping(delta)) {
                Files.createDirectories(directory);
                Files.deleteIfExists(kept.get());
                // A link leaves the disk whole, in case it is not deleted after all.
                Files.setLastModifiedTime(Files.createLink(kept.get(), delta), FileTime.from(Instant.now()));
                evict(directory.toFile().getUsableSpace(), Instant.now());
            }
        } catch (IOException e) {
            LOG.info("cannot keep a copy of {}: {}", disk, Causes.text(e));
        }
    }

    private static boolean isWorthKeeping(Path delta) throws IOException {
        return Files.isRegularFile(delta, LinkOption.NOFOLLOW_LINKS)
                && dataBytes(delta) >= MIN_BYTES
                && (Keyring.of(delta).isEmpty() || !DeltaEncryption.isPlain(delta));
    }

    /** Returns the kept file of a disk, which the caller may take. It can be deleted at any time. */
    synchronized Optional<Path> find(DiskName disk) {
        return fileName(disk).map(directory::resolve).filter(KeptDisks::isOnlyLink);
    }

    private static boolean isOnlyLink(Path file) {
        try {
            return Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)
                    && Files.getAttribute(file, "unix:nlink").equals(1);
        } catch (IOException e) {
            return false;
        }
    }

    /** Deletes the files that have expired or belong to removed disks, and the oldest of those that exceed the limit. */
    synchronized void evict(long freeBytes, Instant now) throws IOException {
        Map<Path, Long> sizes = new LinkedHashMap<>();
        try (Stream<Path> files = Files.list(directory)) {
            for (Path file : files.sorted(
                            Comparator.comparingLong(file -> -file.toFile().lastModified()))
                    .toList()) {
                sizes.put(file, dataBytes(file));
            }
        } catch (NoSuchFileException e) {
            return; // Nothing was kept yet, or a disk has just taken its file back.
        }
        long spaceBytes =
                (freeBytes + sizes.values().stream().mapToLong(Long::longValue).sum()) / FREE_SPACE_DIVISOR;
        for (Map.Entry<Path, Long> file : sizes.entrySet()) {
            Instant kept = Instant.ofEpochMilli(file.getKey().toFile().lastModified());
            if (kept.plus(LIFE).isBefore(now) || file.getValue() > spaceBytes || !hasOwner(file.getKey())) {
                Files.deleteIfExists(file.getKey());
            } else {
                spaceBytes -= file.getValue();
            }
        }
    }

    private static long dataBytes(Path path) throws IOException {
        try (NativeFile file = NativeFile.openRead(path)) {
            return file.dataBytes();
        }
    }

    @Override
    public void close() {
        cleaner.shutdown();
    }
}
