package dev.stardust.vm.worker.client;

import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.LazyRam;
import dev.stardust.vm.worker.protocol.SandboxFiles;
import dev.stardust.vm.worker.qemu.QemuFiles;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Builds the Landlock file access rules for workers. A worker may read the JVM's files and the node's chunks, bases and
 * layer files. It may write to its own directory, the Aeron directory and the directories of its VMs. A worker that
 * starts before its VMs are known gets {@link Placeholders} for them.
 */
final class WorkerFiles {
    private static final String USES_ARCHIVE = "-XX:SharedArchiveFile=";
    static final String WRITES_ARCHIVE = "-XX:ArchiveClassesAtExit=";

    private WorkerFiles() {}

    /**
     * Creates missing directories and returns the rules for a worker.
     *
     * @param directory the worker's directory
     */
    static Landlock of(WorkerSettings settings, Path directory, WorkerUse use) throws IOException {
        CreateMachine only = use.only();
        Landlock files = ofSystem(settings, use);
        Path data = settings.workersDir().getParent();
        Path vms = DataLayout.vms(data);
        if (Files.exists(SandboxFiles.TUN)) {
            // Without CAP_NET_ADMIN the worker can open existing taps but cannot create any.
            files.device(SandboxFiles.TUN);
        }
        for (SegmentDirectory tier : List.of(SegmentDirectory.L2, SegmentDirectory.L3)) {
            if (Files.isDirectory(tier.path(DataLayout.segments(data)))) {
                files.read(tier.path(DataLayout.segments(data)));
            }
        }
        Path shared = DataLayout.sharedMemory(data);
        if (Files.isDirectory(shared)) {
            files.read(shared);
        }
        if (Files.isDirectory(DataLayout.workerRam(directory))) {
            // Also without encryption, because the rules of a running worker cannot change.
            Path ram = DataLayout.ram(data);
            files.read(made(DataLayout.bases(ram)))
                    .read(made(DataLayout.bootFiles(ram)))
                    .read(made(DataLayout.layerFiles(ram)))
                    .write(made(DataLayout.run(ram)))
                    .write(DataLayout.workerRam(directory));
        }
        String worker = directory.getFileName().toString();
        if (use.spare() != null) {
            addSpare(files, new Placeholders(data).createForSpare(worker), use.spare());
        } else if (only == null) {
            new Placeholders(data).create(worker, settings.capacity(use.qemu())).forEach(files::write);
            if (use.qemu()) {
                // Each QEMU is separately restricted to its own VM's ports.
                files.connect().listenAnywhere();
            }
        } else {
            if (use.qemu()) {
                SandboxFiles.addNetworks(files, only);
            }
            files.write(made(vms.resolve(only.vm())));
            addVolumes(files, vms.resolve(only.vm()), only.disks());
            if (only.persistent() != null) {
                files.write(made(Path.of(only.persistent().directory())));
            }
            if (only.arrives()) {
                files.device(LazyRam.DEVICE);
            }
        }
        Accelerator qemu =
                only != null ? only.qemu() : use.isShared() ? null : use.spare().qemu();
        if (qemu == null || qemu == Accelerator.KVM) {
            files.device(SandboxFiles.KVM);
        }
        return files.read(made(DataLayout.segments(data)))
                .read(made(DataLayout.bases(data)))
                .read(made(DataLayout.bootFiles(data)))
                .read(made(DataLayout.layerFiles(data)))
                // Allow the parent of the aeron directory, because a restarted node recreates that directory.
                .write(made(DataLayout.run(data)))
                .write(directory);
    }

    /** Returns the rules for the programs and system files that a worker needs. */
    static Landlock ofSystem(WorkerSettings settings, WorkerUse use) throws IOException {
        Landlock files = ofJvm(settings);
        if (use.qemu()) {
            QemuFiles.add(files);
        }
        return files;
    }

    /** Allows what any VM of the kind may need. The worker drops lazy loading if its VM does not need it. */
    private static void addSpare(Landlock files, Placeholders.OfSpare placeholders, SpareKind kind) {
        files.write(placeholders.vm()).device(LazyRam.DEVICE);
        placeholders.writable().forEach(files::write);
        placeholders.readOnly().forEach(files::read);
        if (kind.userNetwork()) {
            files.connect();
        }
        kind.ports().forEach(files::listen);
    }

    /** Returns the rules that a worker's JVM needs to start. */
    static Landlock ofJvm(WorkerSettings settings) throws IOException {
        Landlock files = SandboxFiles.system();
        addJava(files, Path.of(System.getProperty("java.home")));
        files.execute(setsid());
        for (String entry : settings.classPath().split(File.pathSeparator)) {
            files.read(Path.of(entry));
        }
        for (String option : settings.javaOptions()) {
            if (option.startsWith(USES_ARCHIVE)) {
                files.read(Path.of(option.substring(USES_ARCHIVE.length())));
            } else if (option.startsWith(WRITES_ARCHIVE)) {
                files.write(Path.of(option.substring(WRITES_ARCHIVE.length()))
                        .toAbsolutePath()
                        .getParent());
            }
        }
        return files;
    }

    /** Allows the VM's volumes. Each volume keeps all of its layers in one directory. */
    private static void addVolumes(Landlock files, Path vm, List<DiskFiles> disks) {
        for (DiskFiles disk : disks) {
            Path extents = Path.of(disk.extents());
            if (extents.getParent().equals(vm)) {
                continue;
            }
            if (disk.readOnly()) {
                files.read(extents.getParent());
            } else {
                files.write(extents.getParent());
            }
        }
    }

    private static Path made(Path directory) throws IOException {
        return Files.createDirectories(directory);
    }

    /** Allows the JDK and the targets of its symbolic links. Debian keeps the JDK's settings in /etc. */
    private static void addJava(Landlock files, Path home) throws IOException {
        files.read(home).execute(home.resolve("bin").resolve("java")).execute(SandboxFiles.jspawnhelper(home));
        for (Path directory : List.of(home.resolve("conf"), home.resolve("lib"))) {
            for (Path link : links(directory)) {
                files.read(link);
            }
        }
    }

    private static List<Path> links(Path directory) throws IOException {
        try (Stream<Path> all = Files.walk(directory)) {
            return all.filter(Files::isSymbolicLink).toList();
        }
    }

    /** Finds the program that starts a process in a new session. */
    static Path setsid() throws IOException {
        return Programs.require("setsid", "util-linux");
    }
}
