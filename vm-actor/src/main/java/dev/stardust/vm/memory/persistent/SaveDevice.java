package dev.stardust.vm.memory.persistent;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Attaches the directory of {@code --saves-dir} to a node, and detects a device that is not mounted. The node's {@code
 * memories} directory has a link to that directory, and one to each VM's directory in it. Methods block.
 */
public final class SaveDevice {
    private static final String DIRECTORY = "stardust-saves";

    /** The link to the attached directory. No VM's name starts with a dot. */
    private static final String LINK = ".device";

    /** A file with a random id. The attached directory has the same id as the node's {@code memories}. */
    private static final String OWNER = ".owner";

    private SaveDevice() {}

    /**
     * Attaches a subdirectory of {@code parent} to a starting node, and returns it. Moves no saves.
     *
     * @param parent null to keep saves in the data directory; the result is then null
     * @throws IOException also if a directory with saves is missing, because they would count as lost
     */
    static Path attach(Path data, Path parent) throws IOException {
        Path memories = DataLayout.memories(data);
        Path link = memories.resolve(LINK);
        Path device = parent == null ? null : parent.resolve(DIRECTORY);
        if (device != null) {
            if (device.equals(targetOf(link))) {
                requireMounted(link);
            }
            claim(DurableDirectory.create(memories), device);
            relink(memories, device);
        }
        for (Path vm : vms(memories)) {
            requireMounted(vm);
        }
        if (device == null) {
            Files.deleteIfExists(link);
        } else {
            AtomicWrite.to(link).durable().link(device);
        }
        return device;
    }

    private static void claim(Path memories, Path device) throws IOException {
        Path parent = device.getParent();
        if (!Files.isDirectory(parent) || !(Files.isWritable(parent) || Files.isWritable(device))) {
            throw unusable(
                    parent, "it is not a directory that the node's user can write. Create it, or mount its device");
        }
        if (parent.toRealPath().startsWith(memories.toRealPath())) {
            throw unusable(parent, "it is inside " + memories + ". Choose a directory on the other device");
        }
        if (!Files.exists(device, LinkOption.NOFOLLOW_LINKS)) {
            Files.createDirectories(device, OwnerOnly.directory());
            NativeFile.syncDirectory(parent);
        }
        if (!Files.isDirectory(device, LinkOption.NOFOLLOW_LINKS)
                || !Files.getOwner(device).equals(Files.getOwner(memories))) {
            throw unusable(
                    parent,
                    device + " is not a directory of the user "
                            + Files.getOwner(memories).getName() + ". Change its owner, or choose another directory");
        }
        String id = ownerOf(memories, UUID.randomUUID().toString());
        if (!ownerOf(device, id).equals(id)) {
            throw unusable(
                    parent,
                    device + " belongs to another node. Choose another directory, or delete this one if that node has"
                            + " left its cluster");
        }
    }

    private static IOException unusable(Path parent, String why) {
        return new IOException("cannot use " + parent + " for --saves-dir: " + why);
    }

    /** Returns a directory's id, which becomes {@code first} if it has none. Only one of two racing nodes succeeds. */
    private static String ownerOf(Path directory, String first) throws IOException {
        try (FileChannel file = FileChannel.open(directory.resolve(OWNER), CREATE, READ, WRITE)) {
            var unused = file.lock(); // Closing the file releases it.
            if (file.size() == 0) {
                file.write(StandardCharsets.US_ASCII.encode(first));
                file.force(true);
                NativeFile.syncDirectory(directory);
            }
        }
        return Files.readString(directory.resolve(OWNER), StandardCharsets.ISO_8859_1);
    }

    /** Finds the saves again after the device was mounted at another path, or after their links were deleted. */
    private static void relink(Path memories, Path device) throws IOException {
        for (Path saved : vms(device)) {
            Path link = memories.resolve(saved.getFileName());
            Path target = targetOf(link);
            // A link into another missing directory leads to newer saves than the copy on this device.
            boolean lost = target == null || target.getParent().equals(targetOf(memories.resolve(LINK)));
            if (!saved.equals(target) && (Files.exists(link) ? Files.isSameFile(link, saved) : lost)) {
                AtomicWrite.to(link).durable().link(saved);
            }
        }
    }

    /** Returns null unless the path is a link. */
    private static Path targetOf(Path link) throws IOException {
        return Files.isSymbolicLink(link) ? link.resolveSibling(Files.readSymbolicLink(link)) : null;
    }

    /** Returns the directories of the VMs in {@code memories} or on a device, and the links to them. */
    static List<Path> vms(Path directory) throws IOException {
        return entries(directory).stream()
                .filter(entry -> !entry.getFileName().toString().startsWith("."))
                .toList();
    }

    static List<Path> entries(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.sorted().toList();
        }
    }

    /** Fails if an entry of {@code memories} is a link to a device that is missing. */
    static void requireMounted(Path entry) throws IOException {
        Optional<Path> missing = missingDevice(entry);
        if (missing.isPresent()) {
            throw missing(missing.get(), entry.getParent());
        }
    }

    static IOException missing(Path device, Path memories) {
        return new IOException("the directory " + device + " with the saves of persistent memory is missing: mount its"
                + " device. If the device is lost, run 'find \"" + memories
                + "\" -xtype l -delete' to continue without these saves");
    }

    /** Returns the missing directories that a node's saves are in. */
    public static List<Path> missingDevices(Path data) throws IOException {
        Set<Path> devices = new TreeSet<>();
        for (Path entry : entries(DataLayout.memories(data))) {
            if (entry.endsWith(LINK) || !entry.getFileName().toString().startsWith(".")) {
                missingDevice(entry).ifPresent(devices::add);
            }
        }
        return List.copyOf(devices);
    }

    static Optional<Path> missingDevice(Path entry) throws IOException {
        return Optional.ofNullable(targetOf(entry))
                .map(target -> entry.endsWith(LINK) ? target : target.getParent())
                .filter(Files::notExists);
    }
}
