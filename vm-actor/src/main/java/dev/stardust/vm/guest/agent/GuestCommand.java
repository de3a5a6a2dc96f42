package dev.stardust.vm.guest.agent;

import java.util.List;
import java.util.Map;

/**
 * A command for the guest agent to run.
 *
 * @param arguments the program, searched on the guest's PATH, and its arguments
 * @param variables its environment; PATH and HOME are added if missing
 * @param folder the working directory, or null for the user's home
 * @param user the user name or id, optionally followed by :GROUP; null for root
 * @param terminal the size of its terminal, or null for pipes
 * @param input whether the host writes to standard input; otherwise it is /dev/null
 */
public record GuestCommand(
        List<String> arguments,
        Map<String, String> variables,
        String folder,
        String user,
        TerminalSize terminal,
        boolean input) {
    public GuestCommand {
        arguments = List.copyOf(arguments);
        variables = Map.copyOf(variables);
        if (arguments.isEmpty()) {
            throw new IllegalArgumentException("the command is empty");
        }
    }

    /** Creates a command that runs as root, without a terminal or input. */
    public static GuestCommand of(String... arguments) {
        return new GuestCommand(List.of(arguments), Map.of(), null, null, null, false);
    }

    /** Returns a copy with standard input open. */
    public GuestCommand withInput() {
        return new GuestCommand(arguments, variables, folder, user, terminal, true);
    }

    /** A terminal size in characters. */
    public record TerminalSize(int columns, int rows) {
        private static final int MAX = 0xffff;

        public TerminalSize {
            if (columns < 1 || columns > MAX || rows < 1 || rows > MAX) {
                throw new IllegalArgumentException("a terminal must have 1 to " + MAX + " columns and rows");
            }
        }

        int packed() {
            return (rows << 16) | columns;
        }
    }

    AgentFields fields() {
        AgentFields fields = new AgentFields();
        arguments.forEach(argument -> fields.add(AgentFields.ARGUMENT, argument));
        variables.forEach((name, value) -> fields.add(AgentFields.VARIABLE, name + "=" + value));
        if (folder != null) {
            fields.add(AgentFields.DIRECTORY, folder);
        }
        if (user != null) {
            fields.add(AgentFields.USER, user);
        }
        if (terminal != null) {
            fields.add(AgentFields.TERMINAL, Integer.toUnsignedLong(terminal.packed()));
        }
        return fields.add(AgentFields.STDIN, input ? 1 : 0);
    }
}
