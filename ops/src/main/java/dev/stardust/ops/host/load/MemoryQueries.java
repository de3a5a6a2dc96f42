package dev.stardust.ops.host.load;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import java.time.Duration;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** The actor, at {@code /user/memory}, that reports the memory of this host's VMs to other hosts. */
public final class MemoryQueries {
    public static final String NAME = "memory";
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** This many VMs always fit in one message. */
    private static final int VMS_PER_PAGE = 1_000;

    /** Requests the VMs whose names follow {@code after}. */
    public record Query(String after, ActorRef<Page> replyTo) implements ClusterMessage {}

    public record Page(Map<String, VmMemory> vms) implements ClusterMessage {}

    private MemoryQueries() {}

    public static Behavior<Query> create(MemoryMeter meter, FileExecutor io) {
        return Behaviors.receiveMessage(query -> {
            var unused = io.submit(() -> page(meter, query.after())).thenAccept(query.replyTo()::tell);
            return Behaviors.same();
        });
    }

    private static Page page(MemoryMeter meter, String after) {
        return new Page(new TreeMap<>(meter.measureAll().vms())
                .tailMap(after, false).entrySet().stream()
                        .limit(VMS_PER_PAGE)
                        .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue)));
    }

    /** Returns the memory of any host's VMs, by name. */
    public static CompletionStage<Map<String, VmMemory>> ofHost(Hosts actors, String host) {
        return read(actors, host, new TreeMap<>());
    }

    private static CompletionStage<Map<String, VmMemory>> read(
            Hosts actors, String host, NavigableMap<String, VmMemory> known) {
        return actors.<Query, Page>ask(
                        host,
                        NAME,
                        TIMEOUT,
                        "measuring memory",
                        replyTo -> new Query(known.isEmpty() ? "" : known.lastKey(), replyTo))
                .thenCompose(page -> {
                    known.putAll(page.vms());
                    return page.vms().size() < VMS_PER_PAGE
                            ? CompletableFuture.completedStage(known)
                            : read(actors, host, known);
                });
    }
}
