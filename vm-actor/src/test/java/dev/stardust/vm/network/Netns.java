package dev.stardust.vm.network;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** A named network namespace in which a test can run programs and threads. */
public final class Netns implements AutoCloseable {
    private final ProcessRunner runner = new ProcessRunner();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final String name;

    public Netns(String role) {
        name = "sdtest-" + ProcessHandle.current().pid() + "-" + role;
        runner.run("ip", "netns", "add", name);
        run("ip link set lo up");
    }

    public String name() {
        return name;
    }

    /** Returns a runner that executes programs in this namespace. */
    public CommandRunner runner() {
        return (command, input) -> {
            List<String> inside = new ArrayList<>(List.of("ip", "netns", "exec", name));
            inside.addAll(command);
            return runner.run(inside, input);
        };
    }

    public String run(String command) {
        return runner().run(command.split(" "));
    }

    /** Runs the work on a temporary thread inside the namespace. */
    <T> Future<T> start(Callable<T> work) {
        return threads.submit(() -> {
            new NetworkNamespace(name).enter();
            return work.call();
        });
    }

    public <T> T call(Callable<T> work) throws Exception {
        try {
            return start(work).get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof Exception cause ? cause : e;
        }
    }

    /** Returns the network configuration that cleanup must restore. */
    String everything() {
        return run("ip -brief link show") + run("ip -4 route show table all") + run("nft list ruleset");
    }

    @Override
    public void close() {
        threads.shutdownNow();
        runner.run("ip", "netns", "del", name);
    }
}
