package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.ConsoleSession;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "console",
        mixinStandardHelpOptions = true,
        description = {"Connect this terminal to a VM's console.", "Press Ctrl-] to disconnect; the VM keeps running."},
        footer = "stardust console web")
public final class ConsoleCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Option(names = "--serial", description = "Connect to the serial port even if the VM has a virtio console.")
    private boolean serial;

    @Override
    public Integer call() throws IOException {
        if (!Terminal.isTerminal(0) || !Terminal.isTerminal(1)) {
            throw new CliException(
                    CliException.USAGE,
                    "the console needs a terminal on standard input and output: to only read it, use 'stardust"
                            + " logs -f " + vm + "'");
        }
        return new ConsoleSession(node.client(), vm, serial).run();
    }
}
