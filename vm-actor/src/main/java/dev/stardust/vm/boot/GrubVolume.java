package dev.stardust.vm.boot;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads files from XFS, btrfs and FAT file systems in a disk image, also inside LVM volumes. It runs GRUB's drivers in
 * a separate process (grub-fstest), and they follow symbolic links.
 */
final class GrubVolume extends VolumeFiles {
    private static final String MOST_CPU_S = "--cpu=60";

    /** Limits the memory that a damaged file system can make the drivers allocate. */
    private static final String MOST_MEMORY = "--as=1073741824";

    private static final int MAX_LISTING_BYTES = 8 << 20;
    private static final Pattern ENTRY = Pattern.compile("(DIR|[0-9]{1,18}) +(?:[0-9]{14} +)?([^/]+)/?");
    private static final Pattern LOGICAL = Pattern.compile("\\((lvm/[A-Za-z0-9+_.-]{1,255})\\)");

    private static final Pattern TYPE = Pattern.compile("Filesystem type ([a-z]+)");

    private final Path disk;
    private final String device;
    private final String top;

    /**
     * Opens the file system on a device.
     *
     * @param device GRUB's device name: {@code loop0,2} for the second partition, or {@code lvm/GROUP-VOLUME}
     * @param top a directory to treat as the root, with a trailing slash; or empty
     */
    GrubVolume(Path disk, String device, String top) {
        this.disk = disk;
        this.device = device;
        this.top = top;
    }

    /** Returns GRUB's device name for a partition. */
    static String device(Partition partition) {
        return partition.number() == 0 ? "loop0" : "loop0," + partition.number();
    }

    /** Returns GRUB's device names for a disk's logical volumes. */
    static List<String> logical(Path disk) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ask(disk, in -> copy(in, out, MAX_LISTING_BYTES), "ls");
        List<String> devices = new ArrayList<>();
        Matcher device = LOGICAL.matcher(out.toString(StandardCharsets.UTF_8));
        while (device.find()) {
            devices.add(device.group(1));
        }
        return devices;
    }

    /** Returns a view with that directory as its root. */
    GrubVolume under(String directory) {
        return new GrubVolume(disk, device, top + directory + "/");
    }

    /** Returns the type as for {@code mount -t}, or an empty string if it is unknown. */
    String type() throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ask(disk, in -> copy(in, out, MAX_LISTING_BYTES), "ls", "(" + device + ")");
        Matcher type = TYPE.matcher(out.toString(StandardCharsets.UTF_8));
        return !type.find() ? "" : type.group(1).equals("ext") ? "ext4" : type.group(1);
    }

    private String path(String below) {
        return "(" + device + ")/" + top + below;
    }

    @Override
    List<Entry> list(String path) throws IOException {
        String directory = path.isEmpty() ? "" : path + "/";
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ask(disk, in -> copy(in, out, MAX_LISTING_BYTES), "ls", "--", "-l", path(directory));
        List<Entry> entries = new ArrayList<>();
        out.toString(StandardCharsets.UTF_8).lines().forEach(line -> {
            Matcher m = ENTRY.matcher(line);
            if (m.matches()) {
                boolean isDirectory = m.group(1).equals("DIR");
                entries.add(new Entry(
                        directory + m.group(2),
                        isDirectory ? Kind.DIRECTORY : Kind.FILE,
                        m.group(2),
                        isDirectory ? 0 : Long.parseLong(m.group(1))));
            }
        });
        return entries;
    }

    @Override
    Optional<Entry> find(String path) throws IOException {
        int slash = path.lastIndexOf('/');
        String name = path.substring(slash + 1);
        return list(slash < 0 ? "" : path.substring(0, slash)).stream()
                .filter(entry -> entry.name().equals(name))
                .findFirst();
    }

    /** Always empty, because GRUB resolves links itself. */
    @Override
    Optional<String> target(Entry link) {
        return Optional.empty();
    }

    @Override
    void read(Entry file, Tool.Output output) throws IOException {
        ask(disk, output, "cat", path(file.at()));
    }

    /** Some distributions install GRUB 2 with the prefix grub2. */
    private static String program() {
        return Files.exists(Path.of("/usr/bin/grub2-fstest")) ? "grub2-fstest" : Tool.ofSystem("grub-fstest");
    }

    private static void ask(Path disk, Tool.Output output, String... request) throws IOException {
        List<String> command = new ArrayList<>(List.of("prlimit", MOST_CPU_S, MOST_MEMORY, program(), disk.toString()));
        command.addAll(List.of(request));
        Tool.read(
                "grub-common",
                "to inspect a disk image",
                command,
                new ToolSandbox().read(disk).listDirectories(),
                output);
    }
}
