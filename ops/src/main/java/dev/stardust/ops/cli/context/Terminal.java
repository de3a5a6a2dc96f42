package dev.stardust.ops.cli.context;

import dev.stardust.hypervisor.libc.HostSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jline.terminal.spi.SystemStream;
import org.jline.terminal.spi.TerminalProvider;

/** Detects whether the CLI's standard streams are connected to a terminal. */
public final class Terminal {
    private Terminal() {}

    /**
     * Whether standard error, where progress goes, is a terminal. {@code System.console} cannot show this since JDK 22.
     */
    public static boolean interactive() {
        return isTerminal(2);
    }

    /** True when a descriptor of this process is a terminal. */
    public static boolean isTerminal(int fd) {
        if (!CliContext.current().ownsProcess()) {
            return CliContext.current()
                    .launcher()
                    .filter(launcher -> launcher.isTerminal(fd))
                    .isPresent();
        }
        try {
            if (!HostSystem.IS_LINUX) {
                return TerminalProvider.load("jni")
                        .isSystemStream(List.of(SystemStream.Input, SystemStream.Output, SystemStream.Error)
                                .get(fd));
            }
            String target =
                    Files.readSymbolicLink(Path.of("/proc/self/fd/" + fd)).toString();
            return target.startsWith("/dev/pts/") || target.startsWith("/dev/tty");
        } catch (java.io.IOException e) {
            return false;
        }
    }
}
