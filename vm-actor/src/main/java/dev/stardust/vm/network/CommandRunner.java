package dev.stardust.vm.network;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import java.util.List;

/** Runs the host's network tools, such as ip and nft. */
@FunctionalInterface
@RunsIn(BOTH)
public interface CommandRunner {
    /**
     * Runs a program and waits for it to exit.
     *
     * @param command its name and arguments; no shell is involved
     * @param input its standard input
     * @return its standard output
     * @throws NetworkException if it cannot be started, fails or times out
     */
    String run(List<String> command, String input);

    /** Runs a program with empty input. */
    default String run(String... command) {
        return run(List.of(command), "");
    }
}
