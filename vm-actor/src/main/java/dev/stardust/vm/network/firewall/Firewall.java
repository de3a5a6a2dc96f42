package dev.stardust.vm.network.firewall;

import dev.stardust.vm.network.CommandRunner;
import dev.stardust.vm.network.NetworkException;
import java.util.List;

/**
 * Checks whether the host's firewall drops traffic that guests need.
 *
 * @deprecated use {@link FirewallCheck}
 */
@Deprecated
public final class Firewall {
    private Firewall() {}

    /** See {@link FirewallCheck#ofNat(String, java.util.function.Function)}. */
    public static String ofNat(String bridge, CommandRunner runner) {
        return FirewallCheck.ofNat(bridge, command -> output(runner, command));
    }

    /** See {@link FirewallCheck#ofBridge(String, java.util.function.Function)}. */
    public static String ofBridge(String bridge, CommandRunner runner) {
        return FirewallCheck.ofBridge(bridge, command -> output(runner, command));
    }

    private static String output(CommandRunner runner, List<String> command) {
        try {
            return runner.run(command, "");
        } catch (NetworkException e) {
            return "";
        }
    }
}
