package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Vms;
import picocli.CommandLine.Command;

/** The {@code pause}, {@code unpause}, {@code sleep} and {@code wake} commands. */
public final class SleepCommands {
    private SleepCommands() {}

    @Command(
            name = "pause",
            mixinStandardHelpOptions = true,
            description = {"Pause VMs.", "A paused VM keeps its memory, but uses no CPU."},
            footer = "stardust pause web")
    public static final class Pause extends LifecycleCommands.OnVms {
        @Override
        void apply(ApiClient client, String vm) {
            client.ask(Vms.PAUSE, null, vm);
        }
    }

    @Command(
            name = "unpause",
            mixinStandardHelpOptions = true,
            description = {"Resume paused VMs.", "The clock of a Linux guest is set to the host's."},
            footer = "stardust unpause web")
    public static final class Unpause extends LifecycleCommands.OnVms {
        @Override
        void apply(ApiClient client, String vm) {
            client.ask(Vms.UNPAUSE, null, vm);
        }
    }

    @Command(
            name = "sleep",
            mixinStandardHelpOptions = true,
            description = {
                "Save VMs to disk and free their memory.",
                "A connection to a published port, exec or cp wakes a VM."
            },
            footer = "stardust sleep web")
    public static final class Sleep extends LifecycleCommands.OnVms {
        @Override
        void apply(ApiClient client, String vm) {
            client.ask(Vms.SLEEP, null, vm);
        }
    }

    @Command(
            name = "wake",
            mixinStandardHelpOptions = true,
            description = {"Resume sleeping VMs.", "A VM that is running is left alone."},
            footer = "stardust wake web")
    public static final class Wake extends LifecycleCommands.OnVms {
        @Override
        void apply(ApiClient client, String vm) {
            client.ask(Vms.WAKE, null, vm);
        }
    }
}
