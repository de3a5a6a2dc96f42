package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.qemu.QemuFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The Landlock rules that a worker and its QEMU have in common, and the rules of QEMU. */
public final class SandboxFiles {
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

    public static final Path KVM = Path.of("/dev/kvm");
    public static final Path TUN = Path.of("/dev/net/tun");

    private SandboxFiles() {}

    /**
     * Returns the rules for one VM's QEMU, a subset of its worker's. They exclude the disk data, which the worker
     * serves.
     */
    public static Landlock ofQemu(CreateMachine vm) throws IOException {
        Landlock files = system().execute(jspawnhelper(Path.of(System.getProperty("java.home"))));
        QemuFiles.add(files);
        if (Boolean.getBoolean(Protocol.TAKES_OVER)) {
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
            files.device(LazyRam.DEVICE);
        }
        if (LazyFile.is(vm.base())) {
            files.read(LazyFile.here(Path.of(vm.base())));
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
        return files.write(vm.directory());
    }

    public static Landlock system() {
        Landlock files = new Landlock().read(PROC).execute(LOADER);
        SYSTEM.forEach(path -> files.read(Path.of(path)));
        return files;
    }

    public static void addNetworks(Landlock files, CreateMachine vm) {
        vm.devices().nics().stream().filter(Nic::isMadeUp).forEach(nic -> {
            files.connect();
            // Landlock does not restrict UDP.
            nic.ports().stream().filter(port -> !port.isUdp()).forEach(port -> files.listen(port.hostPort()));
        });
    }

    /** The JVM's helper for starting processes. */
    public static Path jspawnhelper(Path home) {
        return home.resolve("lib").resolve("jspawnhelper");
    }
}
