package dev.stardust.ops.setup;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The package's systemd service, which runs the node of the system's data directory. */
public final class SystemService {
    static final Path DATA = Path.of("/var/lib/stardust");

    private SystemService() {}

    static boolean manages(Path data) throws IOException {
        return data.equals(DATA)
                && Files.isDirectory(Path.of("/run/systemd/system"))
                && property("LoadState").equals("loaded");
    }

    /** Whether systemd is shutting the system down. */
    public static boolean isSystemStopping() throws IOException {
        return Tool.run(
                        "systemd",
                        "to read the state of the system",
                        List.of("systemctl", "show", "--value", "--property=SystemState"))
                .equals("stopping");
    }

    static boolean isRunning() throws IOException {
        return !property("MainPID").equals("0");
    }

    /** @param verb {@code start} or {@code stop} */
    static void control(String verb) throws IOException {
        try {
            Tool.run(
                    "systemd",
                    "to " + verb + " the service",
                    List.of("systemctl", "--no-ask-password", verb, "stardust.service"));
        } catch (IOException e) {
            throw ProcessUser.isRoot()
                    ? e
                    : new IOException(
                            "the node is a system service, which only root can " + verb + ": run 'sudo systemctl "
                                    + verb + " stardust'",
                            e);
        }
    }

    private static String property(String name) throws IOException {
        return Tool.run(
                "systemd",
                "to find the service",
                List.of("systemctl", "show", "--value", "--property=" + name, "stardust.service"));
    }
}
