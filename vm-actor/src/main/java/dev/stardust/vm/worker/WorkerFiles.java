package dev.stardust.vm.worker;

import dev.stardust.chunk.arrival.ArrivingFile;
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
 * The files of a worker: what a JVM takes, the node's chunks and bases to read, its own folder, the media driver's and
 * those of VMs to write. A strict worker gets the folder of its one VM; others get all, since which VMs they will hold is
 * not known when they start.
 */
final class WorkerFiles {
    /** Public files of the system: libraries, what finds them, time zones, sources of random numbers. */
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

    /** Loads every program of x86-64, by its ABI. */
    private static final Path LOADER = Path.of("/lib64/ld-linux-x86-64.so.2");

    /** A worker reads its own start time and page map there. Rules cannot name a process that is yet to come. */
    private static final Path PROC = Path.of("/proc");

    private static final Path KVM = Path.of("/dev/kvm");
    private static final Path TUN = Path.of("/dev/net/tun");

    private static final String USES_ARCHIVE = "-XX:SharedArchiveFile=";
    private static final String WRITES_ARCHIVE = "-XX:ArchiveClassesAtExit=";

    private WorkerFiles() {}

    /**
     * The rules for the QEMU of one VM, of which its worker allows all: what is its VM's, and nothing of the disks, which
     * the worker serves.
     */
    static Landlock ofQemu(CreateMachine vm) throws IOException {
        Landlock files = system().execute(jspawnhelper(Path.of(System.getProperty("java.home"))));
        QemuFiles.add(files);
        addNetworks(files, vm);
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
            files.read(ArrivingFile.here(Path.of(vm.base()))).device(ArrivingRam.DEVICE);
        }
        if (vm.boot() != null) {
            files.read(Path.of(vm.boot().kernel()));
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
            // Landlock knows no UDP.
            nic.ports().stream().filter(port -> !port.isUdp()).forEach(port -> files.listen(port.hostPort()));
        });
    }

    /**
     * Makes the folders that are missing and the rules for a worker.
     *
     * @param folder the worker's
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
            // Without rights over networks it opens taps that are there, and makes none.
            files.device(TUN);
        }
        Path shared = DataLayout.sharedMemory(data);
        if (Files.isDirectory(shared)) {
            files.read(shared);
        }
        if (use.qemu()) {
            QemuFiles.add(files);
            if (only == null || use.spare()) {
                // Each of its QEMUs is held to the ports of its own VM.
                files.connect().listenAnywhere();
            } else {
                addNetworks(files, only);
            }
        }
        if (only != null) {
            addVolumes(files, vms.resolve(only.vm()), only.disks());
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
                // Not its folder aeron: a restarted node makes that anew.
                .write(made(DataLayout.run(data)))
                .write(made(only == null ? vms : use.spare() ? SpareFolder.of(folder) : vms.resolve(only.vm())))
                .write(folder);
    }

    /** Disks that outlive the VM. Their layers lie beside each other, as those of the VM's own do. */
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

    /** The JDK, and what its links lead to: Debian keeps its settings in /etc. */
    private static void addJava(Landlock files, Path home) throws IOException {
        files.read(home).execute(home.resolve("bin").resolve("java")).execute(jspawnhelper(home));
        for (Path folder : List.of(home.resolve("conf"), home.resolve("lib"))) {
            for (Path link : links(folder)) {
                files.read(link);
            }
        }
    }

    /** Starts programs for a JVM. */
    private static Path jspawnhelper(Path home) {
        return home.resolve("lib").resolve("jspawnhelper");
    }

    private static List<Path> links(Path folder) throws IOException {
        try (Stream<Path> all = Files.walk(folder)) {
            return all.filter(Files::isSymbolicLink).toList();
        }
    }

    /** Puts a process into a session of its own. */
    static Path setsid() throws IOException {
        return Programs.require("setsid", "util-linux");
    }
}
