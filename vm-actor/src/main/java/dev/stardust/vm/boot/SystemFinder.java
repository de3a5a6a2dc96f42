package dev.stardust.vm.boot;

import dev.stardust.vm.boot.VolumeFiles.Entry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Detects a Linux installation in a raw disk image, with or without partitions. It mounts nothing and runs nothing from
 * the image.
 */
final class SystemFinder {
    private static final int MAX_VOLUMES = 16;
    private static final int MAX_TEXT_BYTES = 1 << 18;
    private static final int MAX_CONFIGURATIONS = 32;
    private static final Pattern PRETTY_NAME = Pattern.compile("(?m)^PRETTY_NAME=[\"']?([^\"'\\p{Cntrl}]{1,80})");

    /** Subvolume names that are safe on a kernel command line. */
    private static final Pattern SUBVOLUME = Pattern.compile("[A-Za-z0-9@._/-]{1,100}");

    private final Path directory;
    private final Path disk;
    private final List<String> notes = new ArrayList<>();

    private SystemFinder(Path directory, Path disk) {
        this.directory = directory;
        this.disk = disk;
    }

    /**
     * A readable file system or btrfs subvolume.
     *
     * @param root the value for the kernel option {@code root=}
     * @param flags other kernel options needed to mount it as the root; may be empty
     */
    private record Volume(String root, String type, String flags, VolumeFiles files) {
        Volume(Partition partition, FileSystem type, VolumeFiles files) {
            this(root(partition, type), type.type(), "", files);
        }

        private static String root(Partition partition, FileSystem type) {
            if (partition.number() == 0
                    || (partition.uuid().isEmpty() && type.uuid().isEmpty())) {
                return partition.device();
            }
            return partition.uuid().isEmpty() ? "UUID=" + type.uuid() : "PARTUUID=" + partition.uuid();
        }
    }

    /**
     * Inspects a disk.
     *
     * @param raw the disk
     * @param directory an empty directory for copies of a kernel and an initrd
     * @throws IOException if the disk is unreadable or damaged, or debugfs (e2fsprogs) is missing
     */
    public static FoundSystem find(Path raw, Path directory) throws IOException {
        // The user's path may contain a question mark, which debugfs treats as the start of options.
        Path disk = Files.createSymbolicLink(directory.resolve("disk"), raw.toAbsolutePath());
        return new SystemFinder(directory, disk).find();
    }

    /** Returns the file system type of a root device on this disk, or empty if it is unknown. */
    public static Optional<String> typeOf(Path raw, String device) throws IOException {
        try (RawDisk disk = RawDisk.open(raw)) {
            for (Partition p : partitions(disk)) {
                FileSystem type = FileSystem.of(disk, p);
                boolean named = device.equals(p.device())
                        || device.equalsIgnoreCase("PARTUUID=" + p.uuid())
                        || device.equalsIgnoreCase("UUID=" + type.uuid());
                if (named && !type.type().isEmpty()) {
                    return Optional.of(type.type());
                }
            }
        }
        return Optional.empty();
    }

    private static List<Partition> partitions(RawDisk disk) throws IOException {
        List<Partition> found = PartitionTable.read(disk);
        return found.isEmpty() ? List.of(Partition.whole(disk)) : found;
    }

    private FoundSystem find() throws IOException {
        List<Volume> volumes;
        try (RawDisk raw = RawDisk.open(disk)) {
            volumes = FileSystem.isCd(raw) ? List.of() : volumes(raw);
        }
        Volume root = null;
        boolean named = false;
        for (Volume each : volumes) {
            boolean release = release(each).isPresent();
            if ((release && !named) || (root == null && (init(each) != null || hasShell(each)))) {
                root = each;
                named = release;
            }
        }
        if (root == null) {
            return FoundSystem.nothing(notes);
        }
        FoundSystem.OwnKernel kernel = new KernelFinder(directory, notes).find(bootDirectories(root, volumes));
        String words =
                kernel != null && kernel.args() != null ? kernel.args() : GrubCommandLine.of(configurations(root));
        return new FoundSystem(
                name(root),
                root.root(),
                root.type(),
                init(root),
                hasShell(root),
                kernel,
                (words + " " + root.flags()).strip(),
                notes);
    }

    private List<Volume> volumes(RawDisk raw) throws IOException {
        List<Volume> volumes = new ArrayList<>();
        for (Partition p : partitions(raw)) {
            FileSystem type = FileSystem.of(raw, p);
            List<Volume> in = volumes.size() < MAX_VOLUMES ? volumes(p, type) : List.of();
            volumes.addAll(in);
            if (type.type().isEmpty() && p.number() == 0) {
                notes.add("the image has neither a partition table nor a recognized file system");
            } else if (in.isEmpty() && !type.type().isEmpty() && !type.type().equals(FileSystem.FAT)) {
                notes.add((p.number() == 0 ? "the disk is " : "partition " + p.number() + " is ") + type.type()
                        + ", which could not be searched for a kernel: to boot it with one of the cluster's kernels,"
                        + " import it with --kernel NAME --root " + p.device());
            }
        }
        return volumes;
    }

    private List<Volume> volumes(Partition p, FileSystem type) throws IOException {
        if (type.isExt()) {
            return List.of(new Volume(p, type, new ExtVolume(disk, p.startByte())));
        }
        if (type.type().isEmpty()) {
            return List.of();
        }
        try {
            if (type.type().equals(FileSystem.LVM)) {
                return logical();
            }
            GrubVolume files = new GrubVolume(disk, GrubVolume.device(p), "");
            return files.list("").isEmpty() ? List.of() : subvolumes(new Volume(p, type, files), files);
        } catch (IOException e) {
            if (!type.type().equals(FileSystem.FAT)) {
                notes.add(e.getMessage());
            }
            return List.of();
        }
    }

    /** Logical volumes have device mapper names, so only the image's own initrd can find them. */
    private List<Volume> logical() throws IOException {
        List<Volume> found = new ArrayList<>();
        List<String> devices = GrubVolume.logical(disk);
        for (String device : devices.subList(0, Math.min(devices.size(), MAX_VOLUMES))) {
            GrubVolume files = new GrubVolume(disk, device, "");
            if (!files.list("").isEmpty()) {
                String root = "/dev/mapper/" + device.substring(device.indexOf('/') + 1);
                found.addAll(subvolumes(new Volume(root, files.type(), "", files), files));
            }
        }
        return found;
    }

    /** Distributions keep their root in a subvolume of btrfs: Fedora in {@code root}, others in {@code @}, SUSE in a snapshot. */
    private static List<Volume> subvolumes(Volume all, GrubVolume files) throws IOException {
        if (!all.type().equals("btrfs") || release(all).isPresent()) {
            return List.of(all);
        }
        List<String> names = new ArrayList<>();
        files.list("").stream().filter(Entry::isDirectory).map(Entry::name).forEach(names::add);
        files.list("@/.snapshots").stream()
                .filter(Entry::isDirectory)
                .map(Entry::name)
                .sorted(KernelFinder::compare)
                .map(number -> "@/.snapshots/" + number + "/snapshot")
                .forEach(names::add);
        for (String name : names.subList(0, Math.min(names.size(), MAX_VOLUMES))) {
            String flags = "rootflags=subvol=" + name + " stardust.rootflags=subvol=" + name;
            Volume one = new Volume(all.root(), all.type(), flags, files.under(name));
            if (SUBVOLUME.matcher(name).matches() && release(one).isPresent()) {
                return List.of(one, all);
            }
        }
        return List.of(all);
    }

    /** Returns where kernels may be: in the root's /boot, or at the top of a separate boot partition. */
    private static List<KernelFinder.Directory> bootDirectories(Volume root, List<Volume> volumes) throws IOException {
        List<KernelFinder.Directory> folders = new ArrayList<>();
        folders.add(
                new KernelFinder.Directory(root.files(), "boot/", root.files().list("")));
        for (Volume other : volumes) {
            if (!other.equals(root)) {
                folders.add(new KernelFinder.Directory(other.files(), "", List.of()));
            }
        }
        return folders;
    }

    private static Optional<Entry> release(Volume volume) throws IOException {
        for (String path : List.of("etc/os-release", "usr/lib/os-release")) {
            Optional<Entry> file = volume.files().find(path);
            if (file.isPresent() && file.get().isFile()) {
                return file;
            }
        }
        return Optional.empty();
    }

    private static String name(Volume volume) throws IOException {
        Optional<Entry> file = release(volume);
        if (file.isEmpty()) {
            return "";
        }
        Matcher name = PRETTY_NAME.matcher(volume.files().text(file.get(), MAX_TEXT_BYTES));
        return name.find() ? name.group(1) : "";
    }

    /** Returns the path of the init program. With a merged /usr, {@code /sbin} is a link. */
    private static String init(Volume volume) throws IOException {
        return hasAny(volume, "sbin/init", "usr/sbin/init") ? "/sbin/init" : null;
    }

    private static boolean hasShell(Volume volume) throws IOException {
        return hasAny(volume, "bin/sh", "usr/bin/sh");
    }

    private static boolean hasAny(Volume volume, String... paths) throws IOException {
        for (String path : paths) {
            if (volume.files().find(path).isPresent()) {
                return true;
            }
        }
        return false;
    }

    private static List<String> configurations(Volume root) throws IOException {
        List<Entry> files = new ArrayList<>();
        root.files().find("etc/default/grub").filter(Entry::isFile).ifPresent(files::add);
        root.files().list("etc/default/grub.d").stream()
                .filter(e -> e.isFile() && e.name().endsWith(".cfg"))
                .sorted(java.util.Comparator.comparing(Entry::name))
                .limit(MAX_CONFIGURATIONS)
                .forEach(files::add);
        List<String> texts = new ArrayList<>();
        for (Entry file : files) {
            texts.add(root.files().text(file, MAX_TEXT_BYTES));
        }
        return texts;
    }
}
