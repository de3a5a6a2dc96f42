package dev.stardust.vm.worker.qemu;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Adds the Landlock rules for the system files that QEMU needs. */
@RunsIn(BOTH)
public final class QemuFiles {
    /** Firmware, name resolution files and CPU information. */
    private static final List<String> READ = List.of(
            "/usr/share/qemu",
            "/usr/share/seabios",
            "/usr/local/share/qemu",
            "/etc/resolv.conf",
            "/etc/hosts",
            "/etc/nsswitch.conf",
            "/etc/gai.conf",
            "/sys/devices/system/cpu",
            "/sys/devices/system/node",
            "/sys/module/kvm");

    private QemuFiles() {}

    /** Allows these files for a worker or its QEMU. */
    public static void add(Landlock files) throws IOException {
        for (String path : READ) {
            if (Files.exists(Path.of(path))) {
                files.read(Path.of(path));
            }
        }
        files.execute(Programs.require(Programs.SETPRIV, "util-linux"))
                .execute(Programs.require(Programs.QEMU, "qemu-system-x86"));
    }
}
