package dev.stardust.vm.worker;

import dev.stardust.chunk.arrival.ArrivingFile;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.device.Nic;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.Programs;
import dev.stardust.vm.qemu.QemuFiles;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Builds the Landlock file access rules for workers and their QEMU processes. A worker may read the JVM's files and the
 * node's chunks, bases and layer files. It may write to its own directory, the Aeron directory and VM directories. A dedicated
 * worker gets only its VM's directory. A shared worker gets all of them, because its VMs are unknown when it starts.
 */
final class WorkerFiles {
    /** Public system files: libraries, loader configuration, time zones and random devices. */
    private static final List<String> SYSTEM = List.of(
            "/lib",
            "/lib64",
            "/usr/lib",
            "/usr/lib64",
            "/usr/share/zoneinfo",
            "/etc/ld.so.cache",
            "/etc/ld.so.conf",
            "/etc/ld.so.conf.d",
            "/etc/localtime",
            "/etc/timezone",
            "/dev/random",
            "/dev/urandom",
            "/dev/null");

    /** The dynamic loader, at the path that the x86-64 ABI fixes. */
    private static final Path LOADER = Path.of("/lib64/ld-linux-x86-64.so.2");

    /** A worker reads its own start time and page map here. A rule cannot name a process that does not exist yet. */
    private static final Path PROC = Path.of("/proc");

    private static final Path KVM = Path.of("/dev/kvm");
    private static final Path TUN = Path.of("/dev/net/tun");

    private static final String USES_ARCHIVE = "-XX:SharedArchiveFile=";
    private static final String WRITES_ARCHIVE = "-XX:ArchiveClassesAtExit=";

    private WorkerFiles() {}

    /**
     * Returns the rules for one VM's QEMU, a subset of its worker's. They exclude the disk data, which the worker
     * serves.
     */
    static Landlock ofQemu(CreateMachine vm) throws IOException {
        Landlock files = system().execute(jspawnhelper(Path.of(System.getProperty("java.home"))));
        QemuFiles.add(files);
        if (Boolean.getBoolean(WorkerRuntime.TAKES_OVER)) {
            // QEMU inherits the worker's rules, which allow only this VM's present and planned interfaces.
            files.connect().listenAnywhere();
        } else {
            addNetworks(files, vm);
        }
        if (Files.exists(TUN)) {
            files.device(TUN);
        }
        if (vm.qemu() == Accelerator.KVM) {
            files.device(KVM);
        }
        if (vm.base() != null) {
            files.read(Path.of(vm.base()));
        }
        if (vm.arrives()) {
            files.device(ArrivingRam.DEVICE);
        }
        if (ArrivingFile.is(vm.base())) {
            files.read(ArrivingFile.here(Path.of(vm.base())));
        }
        if (vm.window() != null) {
            vm.window().parts().forEach(part -> files.read(Path.of(part.file())));
            if (vm.window().loadsLazily()) {
                files.read(Path.of(vm.window().here()));
            }
        }
        if (vm.boot() != null) {
            files.read(Path.of(vm.boot().kernel()));
            vm.boot().modules().forEach(module -> files.read(Path.of(module.path())));
            if (vm.boot().initrd() != null) {
                files.read(Path.of(vm.boot().initrd()));
            }
        }
        return files.write(vm.folder());
    }

    private static Landlock system() {
        Landlock files = new Landlock().read(PROC).execute(LOADER);
        SYSTEM.forEach(path -> files.read(Path.of(path)));
        return files;
    }

    private static void addNetworks(Landlock files, CreateMachine vm) {
        vm.devices().nics().stream().filter(Nic::isMadeUp).forEach(nic -> {
            files.connect();
            // Landlock does not restrict UDP.
            nic.ports().stream().filter(port -> !port.isUdp()).forEach(port -> files.listen(port.hostPort()));
        });
    }

    /**
     * Creates missing directories and returns the rules for a worker.
     *
     * @param folder the worker's directory
     */
    static Landlock of(WorkerSettings settings, Path folder, WorkerUse use) throws IOException {
        CreateMachine only = use.only();
        Landlock files = system();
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
        Path data = settings.workersDir().getParent();
        Path vms = DataLayout.vms(data);
        if (Files.exists(TUN)) {
            // Without CAP_NET_ADMIN the worker can open existing taps but cannot create any.
            files.device(TUN);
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
        if (Files.isDirectory(DataLayout.workerRam(folder))) {
            // Also without encryption, because the rules of a running worker cannot change.
            Path ram = DataLayout.ram(data);
            files.read(made(DataLayout.bases(ram)))
                    .read(made(DataLayout.bootFiles(ram)))
                    .read(made(DataLayout.layerFiles(ram)))
                    .write(made(DataLayout.run(ram)))
                    .write(DataLayout.workerRam(folder));
        }
        if (use.qemu()) {
            QemuFiles.add(files);
            if (only == null || use.spare()) {
                // Each QEMU is separately restricted to its own VM's ports.
                files.connect().listenAnywhere();
            } else {
                addNetworks(files, only);
            }
        }
        if (only != null) {
            addVolumes(files, vms.resolve(only.vm()), only.disks());
            if (only.persistent() != null) {
                files.write(made(Path.of(only.persistent().directory())));
            }
            if (only.arrives()) {
                files.device(ArrivingRam.DEVICE);
            }
        }
        if (only == null || only.qemu() == null || only.qemu() == Accelerator.KVM) {
            files.device(KVM);
        }
        return files.read(made(DataLayout.segments(data)))
                .read(made(DataLayout.bases(data)))
                .read(made(DataLayout.bootFiles(data)))
                .read(made(DataLayout.layerFiles(data)))
                // Allow the parent of the aeron directory, because a restarted node recreates that directory.
                .write(made(DataLayout.run(data)))
                .write(made(only == null ? vms : use.spare() ? SpareDirectory.of(folder) : vms.resolve(only.vm())))
                .write(folder);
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

    private static Path made(Path folder) throws IOException {
        return Files.createDirectories(folder);
    }

    /** Allows the JDK and the targets of its symbolic links. Debian keeps the JDK's settings in /etc. */
    private static void addJava(Landlock files, Path home) throws IOException {
        files.read(home).execute(home.resolve("bin").resolve("java")).execute(jspawnhelper(home));
        for (Path folder : List.of(home.resolve("conf"), home.resolve("lib"))) {
            for (Path link : links(folder)) {
                files.read(link);
            }
        }
    }

    /** The JVM's helper for starting processes. */
    private static Path jspawnhelper(Path home) {
        return home.resolve("lib").resolve("jspawnhelper");
    }

    private static List<Path> links(Path folder) throws IOException {
        try (Stream<Path> all = Files.walk(folder)) {
            return all.filter(Files::isSymbolicLink).toList();
        }
    }

    /** Finds the program that starts a process in a new session. */
    static Path setsid() throws IOException {
        return Programs.require("setsid", "util-linux");
    }
}
