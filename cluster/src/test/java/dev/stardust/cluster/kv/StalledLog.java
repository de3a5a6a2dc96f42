package dev.stardust.cluster.kv;

import java.lang.reflect.Field;
import java.lang.reflect.Proxy;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.statemachine.StateMachine;

/**
 * Simulates a stalled disk by blocking a peer's log before each sync, until closed. Ratis has no hook for that, but
 * calls its state machine at that point.
 */
final class StalledLog implements AutoCloseable {
    private final CompletableFuture<Void> well = new CompletableFuture<>();

    StalledLog(RaftKvStore peer) throws ReflectiveOperationException {
        Object log = peer.host().division().orElseThrow().getRaftLog();
        Object writer = field(log, "fileLogWorker").get(log);
        Field machine = field(writer, "stateMachine");
        Object real = machine.get(writer);
        machine.set(
                writer,
                Proxy.newProxyInstance(
                        StateMachine.class.getClassLoader(),
                        new Class<?>[] {StateMachine.class},
                        (proxy, method, arguments) -> {
                            well.join();
                            return method.invoke(real, arguments);
                        }));
    }

    private static Field field(Object of, String name) throws NoSuchFieldException {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    @Override
    public void close() {
        well.complete(null);
    }
}
