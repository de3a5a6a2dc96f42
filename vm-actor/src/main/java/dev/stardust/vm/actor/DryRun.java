package dev.stardust.vm.actor;

import dev.stardust.vm.agent.GuestAgent;
import dev.stardust.vm.agent.GuestCommand;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Has a guest go through what a start asks of it, so that an emulator has translated all that. */
final class DryRun {
    private static final long LIMIT_S = 20;
    private static final int SEED_BYTES = 64;

    /** Does nothing, but takes the way of any program from the disk. An image may lack it. */
    private static final GuestCommand NOTHING = GuestCommand.of("/bin/sh", "-c", ":");

    private DryRun() {}

    /** Completes when that is over in the guest of that folder, and its agent is free again. */
    static CompletionStage<?> in(Path folder, ResolvedSpec spec, Executor threads) {
        String name = spec.name();
        String id = UUID.randomUUID().toString().replace("-", "");
        List<String> macs = GuestNetwork.NONE.withUserNetworks(spec.withId(id)).macs();
        byte[] seed = new byte[SEED_BYTES];
        new SecureRandom().nextBytes(seed);
        return AgentSocket.connect(folder, name, threads).thenCompose(agent -> agent.newIdentity(id, name, seed)
                .thenCompose(named -> agent.setMacs(macs))
                .thenCompose(addressed -> agent.setTime(Instant.now()))
                .thenCompose(set -> command(agent))
                .toCompletableFuture()
                .orTimeout(LIMIT_S, TimeUnit.SECONDS)
                .whenComplete((done, failure) -> agent.close()));
    }

    private static CompletionStage<?> command(GuestAgent agent) {
        IgnoredOutput drain = new IgnoredOutput();
        return agent.start(NOTHING, drain)
                .thenCompose(execution -> drain.of(execution).exit())
                .exceptionallyCompose(failure -> agent.ping().thenApply(answers -> null));
    }
}
