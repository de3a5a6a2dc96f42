package dev.stardust.scheduler.rollout;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.kv.MemoryLeader;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.request.SchedulerCommand;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.serialization.jackson.JacksonObjectMapperProvider;

/** Delivers the requests for the actors of all hosts to a function in this process. */
public final class FakeHosts implements AutoCloseable {
    private final org.apache.pekko.actor.ActorSystem system = org.apache.pekko.actor.ActorSystem.create("fake-hosts");

    /** Returns a client whose messages for these hosts go to {@code receiver}, one at a time. */
    public Hosts connect(Collection<String> ids, Consumer<Object> receiver) {
        String host = Json.write(Map.of("address", HostAddress.ofPortBase("127.0.0.1", 7700)));
        TestCluster directory = new TestCluster();
        ids.forEach(id -> directory.write(new Op.Put(HostDirectory.HOSTS + id, host), Kind.ALIVE.put(id, "boot")));
        ActorRef<Object> actor = spawn(Behaviors.receiveMessage(message -> {
            receiver.accept(message);
            return Behaviors.same();
        }));
        ActorSystem<Void> typed = Adapter.toTyped(system);
        return new Hosts(() -> typed, new HostDirectory(new MemoryLeader(directory.state(), 1))) {
            @Override
            public <M> ActorRef<M> actor(String hostId, String name) {
                return ids.contains(hostId) ? actor.narrow() : super.actor(hostId, name);
            }
        };
    }

    <M> ActorRef<M> spawn(Behavior<M> behavior) {
        return Adapter.spawnAnonymous(system, behavior);
    }

    void stop(ActorRef<?> actor) {
        system.stop(Adapter.toClassic(actor));
    }

    /** Returns a request without a sender after it was serialized and read again, as between nodes. */
    Deploy overTheWire(SchedulerCommand request) {
        ObjectMapper cbor = JacksonObjectMapperProvider.get(system).getOrCreate("jackson-cbor", Optional.empty());
        try {
            return cbor.readValue(cbor.writeValueAsBytes(request), Deploy.class);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public static VmView running(String vm) {
        return new VmView(vm, VmState.RUNNING.label(), "", 1, 0, "", 0, "", null, null, false, 0);
    }

    @Override
    public void close() {
        system.terminate();
        system.getWhenTerminated().toCompletableFuture().join();
    }
}
