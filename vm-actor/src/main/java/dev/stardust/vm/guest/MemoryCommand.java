package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Runs {@code stardust-memory} in a guest. */
public final class MemoryCommand implements OutputListener {
    private static final int MAX_ERROR_BYTES = 500;

    private final ByteArrayOutputStream errors = new ByteArrayOutputStream();
    private final DiscardedOutput drain = new DiscardedOutput();

    private MemoryCommand() {}

    /** Runs the command as root. If it fails, the stage fails with its message and exit code. */
    public static CompletionStage<Void> run(GuestAgents agents, String vm, List<String> arguments, Duration timeout) {
        MemoryCommand output = new MemoryCommand();
        GuestCommand command =
                GuestCommand.of(Stream.concat(Stream.of("/proc/self/exe", "--memory"), arguments.stream())
                        .toArray(String[]::new));
        return agents.agent(vm, false, timeout.toMillis())
                .thenCompose(agent -> agent.start(command, output)
                        .thenCompose(started -> output.drain.attach(started).exit())
                        .toCompletableFuture()
                        .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS))
                .thenAccept(exit -> {
                    if (exit.code() != 0) {
                        ErrorCode code = Stream.of(ErrorCode.USAGE, ErrorCode.NOT_FOUND)
                                .filter(known -> known.exitCode() == exit.code())
                                .findAny()
                                .orElse(ErrorCode.REFUSED);
                        throw new ClusterException(
                                code,
                                "VM " + vm + ": "
                                        + output.errors
                                                .toString(StandardCharsets.UTF_8)
                                                .strip()
                                                .replaceFirst("^stardust-memory: ", "")
                                                .replaceAll("\\p{C}", "?"));
                    }
                });
    }

    @Override
    public void output(byte[] bytes) {
        drain.output(bytes);
    }

    @Override
    public void errors(byte[] bytes) {
        errors.write(bytes, 0, Math.min(bytes.length, MAX_ERROR_BYTES - errors.size()));
        drain.errors(bytes);
    }
}
