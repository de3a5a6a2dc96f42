package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The kernel and disk images that a lab machine boots from.
 *
 * @param kernel the lab's kernel, which its guests use too
 * @param initramfs the lab's initramfs
 * @param base a disk with the Java runtime, shared libraries and guest kernels; cached, because it rarely changes
 * @param work a disk with Stardust's jars, the guests' initramfs and the CD images; rebuilt for each run
 * @param result an empty disk whose writes are kept after the run
 */
record LabImages(Path kernel, Path initramfs, Path base, Path work, Path result) {
    private static final int COPY_TIMEOUT_S = 120;

    /** Where the lab mounts the disks: see lab-init.sh. */
    private static final Path BASE = Path.of("/base");

    private static final Path WORK = Path.of("/work");

    /** The third disk. */
    private static final Path RESULT = Path.of("/dev/vdc");

    private static final String RUNTIME = "jre";
    private static final String LIBRARIES = "lib";
    private static final String TOOLS = "tools";
    private static final String KERNELS = "boot";
    private static final String DISCS = "discs";

    /** Builds the images in an empty directory, using cached parts where possible. */
    static LabImages make(
            LabCache cache, LabLinux linux, Path guestInitramfs, Path discs, Path result, LabJars jars, Path directory)
            throws IOException {
        Path initramfs = directory.resolve("lab.cpio");
        new LabInitramfs(linux).writeForLab(initramfs);
        return new LabImages(
                linux.bzImage(),
                initramfs,
                base(cache, linux, JavaRuntime.prepare(cache)),
                work(guestInitramfs, discs, jars, directory),
                result);
    }

    private static Path base(LabCache cache, LabLinux linux, Path runtime) throws IOException {
        Map<String, Path> tools = NetworkTools.find();
        List<Path> programs = new ArrayList<>(JavaRuntime.binaries(runtime));
        programs.addAll(tools.values());
        Map<String, Path> libraries = SharedLibraries.of(programs, runtime);
        List<Path> ofHost = new ArrayList<>(libraries.values());
        ofHost.addAll(tools.values());
        String digest =
                LabCache.digest(List.of(linux.version(), runtime.getFileName().toString()), ofHost);
        return cache.get("base-" + digest + ".ext4", image -> {
            try (TempDirectory content = TempDirectory.create(image.getParent(), "base-")) {
                Path root = content.path();
                copyTree(runtime, root.resolve(RUNTIME));
                copyAll(libraries, Files.createDirectory(root.resolve(LIBRARIES)));
                copyAll(tools, Files.createDirectory(root.resolve(TOOLS)));
                Files.createDirectory(root.resolve(KERNELS));
                Files.copy(linux.bzImage(), root.resolve(KERNELS).resolve("bzImage"));
                Files.copy(linux.vmlinux(), root.resolve(KERNELS).resolve("vmlinux"));
                Ext4Image.make(root, image);
            }
        });
    }

    private static void copyAll(Map<String, Path> files, Path directory) throws IOException {
        for (Map.Entry<String, Path> file : files.entrySet()) {
            Files.copy(file.getValue(), directory.resolve(file.getKey()), StandardCopyOption.COPY_ATTRIBUTES);
        }
    }

    private static void copyTree(Path from, Path to) {
        External.run(COPY_TIMEOUT_S, List.of("cp", "-a", from.toString(), to.toString()));
    }

    private static Path work(Path guestInitramfs, Path discs, LabJars jars, Path directory) throws IOException {
        Path image = directory.resolve("work.ext4");
        try (TempDirectory content = TempDirectory.create(directory, "work-")) {
            Path root = content.path();
            External.run(COPY_TIMEOUT_S, List.of("cp", "-al", jars.directory() + "/.", root.toString()));
            String initramfs = guestInitramfs.getFileName().toString();
            Files.copy(guestInitramfs, root.resolve(initramfs), StandardCopyOption.REPLACE_EXISTING);
            GuestFiles guest = new GuestFiles(
                    BASE.resolve(KERNELS).resolve("bzImage"),
                    BASE.resolve(KERNELS).resolve("vmlinux"),
                    WORK.resolve(initramfs),
                    WORK.resolve(DISCS),
                    RESULT);
            copyTree(discs, root.resolve(DISCS));
            // Relocating the archive to a random address would take half a second in the lab machine.
            List<String> arguments = new ArrayList<>(List.of(
                    "-XX:SharedArchiveFile=" + LabJars.ARCHIVE,
                    "-XX:+UnlockDiagnosticVMOptions",
                    "-XX:ArchiveRelocationMode=0"));
            arguments.addAll(LabProgram.arguments(jars.classPath(), guest));
            Files.write(root.resolve("java.args"), arguments);
            Ext4Image.make(root, image);
        }
        return image;
    }
}
