package dev.stardust.ops.cli.node;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.setup.BackgroundNode;
import java.io.Closeable;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "down",
        mixinStandardHelpOptions = true,
        description = {
            "Stop the node on this machine.",
            "Nothing is deleted, and running VMs keep running. 'stardust up' starts the node again with the same options."
        },
        footer = "stardust down")
public final class DownCommand implements Callable<Integer> {
    private static final int LIST_TIMEOUT_S = 5;
    private static final int REMOVE_TIMEOUT_S = 30;

    @Mixin
    private DataOption data;

    @Override
    public Integer call() throws IOException {
        BackgroundNode node = new BackgroundNode(data.path());
        PrintStream out = CliContext.current().out();
        Closeable lock = Files.exists(node.data()) ? UpCommand.lock(node) : null;
        try (lock) {
            boolean running = node.isRunning();
            List<String> vms = running ? prepareStop(node) : List.of();
            node.stop(); // Also stops a service that systemd is about to restart.
            out.println(
                    running
                            ? "The node has stopped. Its data stays in " + node.data()
                            : "No node is running in " + node.data());
            if (!vms.isEmpty()) {
                out.println("These VMs keep running: " + String.join(", ", vms) + ". To stop them, run '"
                        + data.command("up") + "' and then 'stardust stop NAME'.");
            }
        }
        return 0;
    }

    /**
     * Removes the warm-up VM, and returns the VMs that keep running. Returns none if the node is stuck or misconfigured,
     * because such a node must be stopped too.
     */
    private static List<String> prepareStop(BackgroundNode node) {
        ApiClient client;
        try {
            client = NodeStartup.client(node);
        } catch (IOException | CliException | IllegalArgumentException e) {
            return List.of();
        }
        List<Vms.Vm> own = within(LIST_TIMEOUT_S, List.of(), () -> {
            String host = client.ask(Nodes.SELF, null).id();
            return Stream.of(client.ask(Vms.LIST, null))
                    .filter(vm -> host.equals(vm.hostId()))
                    .toList();
        });
        boolean removed = own.stream().anyMatch(vm -> vm.name().equals(WarmUpVm.NAME))
                && within(REMOVE_TIMEOUT_S, false, () -> WarmUpVm.remove(client));
        return own.stream()
                .filter(vm -> List.of("running", "paused").contains(vm.state()))
                .map(Vms.Vm::name)
                .filter(name -> !removed || !name.equals(WarmUpVm.NAME))
                .toList();
    }

    private static <T> T within(int timeoutS, T afterFailure, Supplier<T> request) {
        return CompletableFuture.supplyAsync(request)
                .orTimeout(timeoutS, TimeUnit.SECONDS)
                .exceptionally(failure -> afterFailure)
                .join();
    }
}
