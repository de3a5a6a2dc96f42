package dev.stardust.vm.host;

import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.spec.Workload;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A request to run a command in a guest, or to attach to the VM's main command.
 *
 * @param command the program and its arguments; empty to attach to the main command
 * @param variables the environment variables
 * @param folder the working directory, or null
 * @param user the user to run as, or null for root
 * @param columns the terminal's width, or 0 to use pipes
 * @param rows the terminal's height, or 0 to use pipes
 * @param input whether the client will write to standard input
 * @param expected whether the VM is about to be started and may not be on the host yet
 */
public record ExecRequest(
        List<String> command,
        Map<String, String> variables,
        String folder,
        String user,
        int columns,
        int rows,
        boolean input,
        boolean expected) {
    public ExecRequest {
        command = List.copyOf(command);
        variables = Map.copyOf(variables);
    }

    /** Returns this request with the main command's environment variables as defaults. */
    public ExecRequest withEnvironmentOf(Workload workload) {
        if (workload == null) {
            return this;
        }
        Map<String, String> all = new HashMap<>(workload.variables());
        all.putAll(variables);
        return new ExecRequest(command, all, folder, user, columns, rows, input, expected);
    }

    public boolean attachesToMainCommand() {
        return command.isEmpty();
    }

    public GuestCommand toCommand() {
        return new GuestCommand(
                command,
                variables,
                folder,
                user,
                columns == 0 ? null : new GuestCommand.TerminalSize(columns, rows),
                input);
    }
}
