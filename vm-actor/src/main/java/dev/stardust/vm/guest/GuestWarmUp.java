package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.state.ResolvedSpec;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Warms up an emulated guest: runs the steps of a VM start once, so that QEMU has already translated that code when a
 * real VM takes the guest over.
 */
public final class GuestWarmUp {
    private static final long LIMIT_S = 20;

    /** A no-op that exercises the code for starting a program from disk. An image may have no shell. */
    private static final GuestCommand NOTHING = GuestCommand.of("/bin/sh", "-c", ":");

    private GuestWarmUp() {}

    /** Runs the warm-up in the guest of that directory. Completes when the agent connection is closed again. */
    public static CompletionStage<?> run(Path directory, ResolvedSpec spec, Executor threads) {
        String name = spec.name();
        String id = UUID.randomUUID().toString().replace("-", "");
        List<String> macs =
                GuestAddresses.NONE.withUserNetworks(spec.withId(id)).macs();
        byte[] seed = GuestConfiguration.newSeed();
        return AgentConnector.connect(directory, name, threads).thenCompose(agent -> agent.newIdentity(id, name, seed)
                .thenCompose(named -> agent.setMacs(macs))
                .thenCompose(addressed -> agent.setTime(Instant.now()))
                .thenCompose(set -> command(agent))
                .toCompletableFuture()
                .orTimeout(LIMIT_S, TimeUnit.SECONDS)
                .whenComplete((done, failure) -> agent.close()));
    }

    private static CompletionStage<?> command(GuestAgent agent) {
        DiscardedOutput drain = new DiscardedOutput();
        return agent.start(NOTHING, drain)
                .thenCompose(execution -> drain.attach(execution).exit())
                .exceptionallyCompose(failure -> agent.ping().thenApply(answers -> null));
    }
}
