package dev.stardust.ops.cli.root;

import dev.stardust.ops.cli.context.ShortForms;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.StoreOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/** Generates docs/reference/cli.md from the commands' help. */
final class CliReference {
    private static final int WIDTH = 120;
    private static final String INTRODUCTION =
            """
            # Command line reference

            This page is generated from the commands' help; `stardust help COMMAND` prints the same text. After changing a help
            text, regenerate the page with `%s`.

            ## Exit codes

            | code | meaning |
            |---|---|
            | 0 | success |
            | 1 | internal error |
            | 2 | invalid arguments |
            | 3 | not found |
            | 4 | conflict |
            | 5 | timeout |
            | 6 | refused, or a prerequisite is missing |

            `run IMAGE`, `exec` and `attach` return the exit code of the guest command, and 125 for their own errors.

            ## Short forms

            | short form | command |
            |---|---|
            """;

    static final String REGENERATE = "STARDUST_UPDATE_DOCS=1 ./stardust test --only CliHelpTest";

    private final StringBuilder page = new StringBuilder(INTRODUCTION.formatted(REGENERATE));

    /** Options that many commands share and that are described only once: their names by their list items. */
    private final Map<String, String> common = new LinkedHashMap<>();

    private CliReference() {}

    /** Returns all commands below {@code stardust}, each group before its subcommands. */
    static List<CommandSpec> commands() {
        return below(RootCommand.commandLine()).toList();
    }

    private static Stream<CommandSpec> below(CommandLine group) {
        return group.getSubcommands().values().stream()
                .distinct()
                .flatMap(command -> Stream.concat(Stream.of(command.getCommandSpec()), below(command)));
    }

    static String generate() {
        return new CliReference().build();
    }

    private String build() {
        ShortForms.names()
                .forEach(name -> page.append("| `stardust " + name + "` | `stardust "
                        + String.join(" ", ShortForms.spelledOut(name)) + "` |\n"));
        paragraph("## Common options");
        paragraph(
                "Every command accepts `-h` (`--help`) and `-V` (`--version`). Each command lists which of these it accepts:");
        page.append('\n');
        for (Class<?> mixin : List.of(NodeOptions.class, OutputOptions.class, StoreOption.class)) {
            CommandSpec.forAnnotatedObject(mixin)
                    .options()
                    .forEach(option -> common.put(item(option), option.longestName()));
        }
        common.keySet().forEach(item -> wrap(item, "  "));
        paragraph("## Commands");
        list(RootCommand.commandLine().getCommandSpec());
        commands().forEach(this::describe);
        return page.toString();
    }

    private void list(CommandSpec group) {
        page.append("\n| command | purpose |\n|---|---|\n");
        group.subcommands().values().stream()
                .distinct()
                .map(CommandLine::getCommandSpec)
                .forEach(command -> page.append("| [`" + command.name() + "`](#" + command.qualifiedName("-") + ") | "
                        + prose(command.usageMessage().description()[0]) + " |\n"));
    }

    private void describe(CommandSpec command) {
        paragraph((command.parent().parent() == null ? "## " : "### ") + command.qualifiedName());
        paragraph(prose(command.usageMessage().description()));
        if (command.subcommands().isEmpty()) {
            paragraph("Usage: `" + HelpLayout.synopsis(command) + "`");
            describeArguments(command);
        } else {
            list(command);
        }
        page.append("\n```sh\n" + String.join("\n", command.usageMessage().footer()) + "\n```\n");
    }

    private void describeArguments(CommandSpec command) {
        List<String> shared = new ArrayList<>();
        items("Arguments", command.positionalParameters(), shared);
        HelpLayout.optionGroups(command)
                .forEach((heading, options) -> items(
                        heading,
                        options.stream()
                                .filter(option -> !option.usageHelp() && !option.versionHelp())
                                .toList(),
                        shared));
        if (!shared.isEmpty()) {
            paragraph(shared.stream().collect(Collectors.joining("`, `", "Common options: `", "`.")));
        }
    }

    private void items(String heading, List<? extends ArgSpec> arguments, List<String> shared) {
        List<String> all = arguments.stream()
                .filter(argument -> !argument.hidden())
                .map(CliReference::item)
                .toList();
        all.stream().filter(common::containsKey).map(common::get).forEach(shared::add);
        List<String> own =
                all.stream().filter(item -> !common.containsKey(item)).toList();
        if (!own.isEmpty()) {
            paragraph(heading + ":");
            page.append('\n');
            own.forEach(item -> wrap(item, "  "));
        }
    }

    private static String item(ArgSpec argument) {
        return "- `" + HelpLayout.label(argument) + "`: " + prose(argument.description());
    }

    /** Turns quoted commands into code spans, and marks options and variables as code. */
    private static String prose(String... lines) {
        return String.join(" ", lines)
                .replaceAll("(?<!\\w)'([^']+)'(?!\\w)|(?<=^|[ (])(--[a-z][a-z-]*|\\$[A-Z_]+|source <.*)", "`$1$2`");
    }

    private void paragraph(String text) {
        page.append('\n');
        wrap(text, "");
    }

    private void wrap(String text, String indent) {
        page.append(HelpLayout.wrap("", text, indent.length(), WIDTH));
    }
}
