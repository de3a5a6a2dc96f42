package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Decides whether this host can run a container test. It asks the host and never the product, so that a product that
 * wrongly refuses containers fails the tests.
 */
public final class ContainerRequirements {
    /** Prints the first requirement that the host lacks. */
    private static final String PROBE =
            """
            lacks() { echo "$1"; exit; }
            [ "$(id -u)" = 0 ] || lacks root
            for program in systemd-nspawn ip nft sysctl dnsmasq; do
              command -v $program >/dev/null || lacks $program
            done
            unshare --mount --net true 2>/dev/null || lacks "mount and network namespaces"
            printf '5.19\\n%s\\n' "$(uname -r)" | sort -C -V || lacks "Linux 5.19 or newer"
            for type in erofs overlay ext4; do
              grep -qw $type /proc/filesystems || modprobe -n $type 2>/dev/null || lacks "the $type file system"
            done
            for device in /dev/fuse /dev/loop-control /dev/net/tun; do
              [ -c $device ] || lacks $device
            done
            [ -b /dev/loop0 ] || [ -b "$(losetup -f 2>/dev/null)" ] || lacks "loop devices"
            """;

    private ContainerRequirements() {}

    public static void assumeContainers() {
        String missing = External.run(60, List.of("sh", "-c", PROBE)).strip();
        assumeTrue(missing.isEmpty(), "not run here: containers need " + missing);
    }

    /** @param name a cgroup controller, such as "memory" */
    static void assumeController(String name) throws IOException {
        Path unified = Path.of("/sys/fs/cgroup/cgroup.subtree_control");
        boolean available = Files.exists(unified)
                ? Stream.of(Files.readString(unified).split("\\s+")).anyMatch(name::equals)
                : Files.isWritable(Path.of("/sys/fs/cgroup", name, "tasks"));
        assumeTrue(available, "not run here: the host has no " + name + " cgroup controller");
    }

    /** Fills a new directory with links to all programs on the PATH except one, for use as a node's PATH. */
    static Path pathWithout(String program, Path directory) throws IOException {
        String script = "IFS=:; for from in $PATH; do ln -s \"$from\"/* \"$0\" 2>/dev/null; done; rm -f \"$0/$1\"";
        External.run(
                60, List.of("sh", "-c", script, Files.createDirectory(directory).toString(), program));
        return directory;
    }
}
