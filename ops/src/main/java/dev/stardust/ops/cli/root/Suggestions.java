package dev.stardust.ops.cli.root;

import dev.stardust.ops.cli.support.Printable;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine;

/** Suggests the Stardust command for a command name from a similar tool, such as kubectl, Multipass, LXC or Nomad. */
final class Suggestions {
    /** Complete commands to suggest at the top level, by a pattern of unknown names. */
    private static final Map<String, String> TOP_LEVEL = Map.ofEntries(
            Map.entry("list|ls|get|vms?|container", "'stardust ps'"),
            Map.entry("delete|remove|destroy", "'stardust rm VM'"),
            Map.entry("shell|sh", "'stardust exec -it VM sh'"),
            Map.entry("launch|create", "'stardust run IMAGE'"),
            Map.entry("info|status", "'stardust inspect VM' or 'stardust cluster status'"),
            Map.entry("describe|show", "'stardust inspect VM'"),
            Map.entry("apply|up", "'stardust deploy FILE'"),
            Map.entry("scale", "'stardust deployment scale DEPLOYMENT ENTRY=COUNT'"),
            Map.entry("copy|transfer", "'stardust cp SOURCE TARGET'"),
            Map.entry("move", "'stardust migrate VM --to HOST'"),
            Map.entry("nodes|hosts", "'stardust node ls'"),
            Map.entry("build", "'stardust image build'"),
            Map.entry("version", "'stardust --version'"));

    /** Subcommands to suggest within a group, by a pattern of unknown names. The first that the group has is used. */
    private static final Map<String, List<String>> IN_GROUP = Map.of(
            "list|ls|ps|get", List.of("ls", "status"),
            "delete|remove|destroy", List.of("rm"),
            "info|show|describe|status|inspect", List.of("inspect", "status", "ls"),
            "launch|create|new|add", List.of("create", "start", "init", "import"),
            "uncordon", List.of("ready"));

    private Suggestions() {}

    /**
     * Returns the error message for an unknown command, with a suggestion if there is one.
     *
     * @param group the command that has no subcommand called {@code name}
     * @param typed the command as the user typed it, without "stardust"
     */
    static String unknownCommand(CommandLine group, String typed, String name) {
        return "there is no command '" + Printable.of(typed) + "': see "
                + group.getCommandSpec().qualifiedName() + " --help"
                + suggest(group, name)
                        .map(command -> System.lineSeparator() + "Did you mean " + command + "?")
                        .orElse("");
    }

    private static Optional<String> suggest(CommandLine group, String name) {
        if (group.getParent() == null) {
            return lookUp(TOP_LEVEL, name);
        }
        return lookUp(IN_GROUP, name).orElse(List.of()).stream()
                .filter(group.getSubcommands()::containsKey)
                .findFirst()
                .map(found -> "'" + group.getCommandSpec().qualifiedName() + " " + found + "'");
    }

    private static <T> Optional<T> lookUp(Map<String, T> byPattern, String name) {
        return byPattern.keySet().stream().filter(name::matches).findFirst().map(byPattern::get);
    }
}
