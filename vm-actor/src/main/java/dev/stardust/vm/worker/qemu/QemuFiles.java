package dev.stardust.vm.worker.qemu;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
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
        programs().forEach(files::execute);
    }

    private static List<Path> programs() throws IOException {
        return List.of(
                Programs.require(Programs.SETPRIV, "util-linux"), Programs.require(Programs.QEMU, "qemu-system-x86"));
    }

    /** Whether a package upgrade has replaced a program. A rule names the old file, so it does not allow the new one. */
    public static boolean replacedSince(Instant time) {
        try {
            return changedSince(programs(), time);
        } catch (IOException e) {
            return true; // The start of a new worker reports the cause.
        }
    }

    /** A package keeps the modification time of its build, so only the inode's time shows the upgrade. */
    static boolean changedSince(List<Path> files, Instant time) throws IOException {
        for (Path file : files) {
            if (((FileTime) Files.getAttribute(file, "unix:ctime")).toInstant().isAfter(time)) {
                return true;
            }
        }
        return false;
    }
}
