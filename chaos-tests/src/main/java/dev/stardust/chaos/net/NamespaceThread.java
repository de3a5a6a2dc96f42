package dev.stardust.chaos.net;

import dev.stardust.vm.network.NetworkNamespace;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;

/** Runs code on a thread that has joined a network namespace, so that its sockets belong to that namespace. */
public final class NamespaceThread {
    private NamespaceThread() {}

    /** Runs the work on a new thread in the namespace. */
    public static <T> FutureTask<T> start(Network.Namespace namespace, Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(() -> {
            new NetworkNamespace(namespace.name()).enter();
            return work.call();
        });
        Thread thread = new Thread(task, "in-" + namespace.name());
        thread.setDaemon(true);
        thread.start();
        return task;
    }
}
