package dev.stardust.ops.cli.root;

import dev.stardust.ops.cli.context.ShortForms;
import dev.stardust.ops.cli.run.RunCommand;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.IHelpSectionRenderer;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * Lays out the {@code --help} pages. The first element of a command's {@code description} is its summary in command lists, and each element
 * of its {@code footer} is an example.
 */
final class HelpLayout {
    private static final int WIDTH = 100;
    private static final int DESCRIPTION_COLUMN = 30;

    /** A heading with the names of the commands or options below it, separated by spaces. */
    private record Group(String heading, String names) {
        Stream<String> members() {
            return Arrays.stream(names.split(" "));
        }
    }

    private static final List<Group> COMMAND_GROUPS = List.of(
            new Group("Get started", "up down ui docker-api doctor demo help generate-completion"),
            new Group(
                    "Run VMs",
                    "run exec attach console cp ssh ssh-config port-forward stop start restart pause unpause sleep wake kill wait rm update device balloon gc"),
            new Group("Observe VMs", "ps inspect logs port top stats events job explain"),
            new Group("Save and copy VMs", "snapshot clone commit reset memory base pack bundle"),
            new Group("Manage images and storage", "image kernel secure-boot volume tier files df prune"),
            new Group(
                    "Deploy and operate a cluster",
                    "node cluster network ingress deploy plan validate convert deployment secret migrate drain rebalance"),
            new Group("Share a cluster", "token login context whoami audit"));

    /** The commands that the overview describes. It only names the others. */
    private static final List<Group> EVERYDAY_GROUPS = List.of(
            new Group("Get started", "up down ui doctor"),
            new Group("Run VMs", "run ps logs exec cp inspect stop start rm snapshot clone"),
            new Group("Run applications and tests", "deploy deployment ingress secret docker-api"),
            new Group("Manage data", "image volume df"),
            new Group("Operate a cluster", "node cluster migrate drain events login"));

    /** These groups affect only the help. Picocli's argument groups would also change the parsing. */
    private static final List<Group> RUN_OPTION_GROUPS = List.of(
            new Group(
                    "VM options", "--name --detach --rm --label --restart --restart-from --idle-timeout --ttl --host"),
            new Group(
                    "Command options",
                    "--interactive --tty --env --env-file --workdir --user --entrypoint --init --stop-signal --stop-timeout"
                            + " --cap-add --cap-drop --security-opt"),
            new Group(
                    "Hardware options",
                    "--memory --max-memory --persistent-memory --cpus --max-cpus --sockets --cpu --runtime --hypervisor --balloon --console --rng --vsock"),
            new Group(
                    "Storage options",
                    "--volume --disk --disk-size --cd --tmpfs --read-only --secret --dedup --durability"),
            new Group(
                    "Network options",
                    "--net --publish --publish-all --network-alias --egress --hostname --add-host --dns"),
            new Group(
                    "Boot options", "--kernel --initrd --cmdline --module --boot --iso-boot --iso-entry --secure-boot"),
            new Group(
                    "Snapshot and bundle options",
                    "--from --save-base --save-when --alone --apply-declared --trusted-only --password-file"));

    private HelpLayout() {}

    /** Applies the layout to the top-level command and all subcommands that it has so far. */
    static void apply(CommandLine root) {
        Map<String, IHelpSectionRenderer> sections = new LinkedHashMap<>(root.getHelpSectionMap());
        sections.put(UsageMessageSpec.SECTION_KEY_SYNOPSIS, help -> synopsis(help.commandSpec()) + "\n");
        sections.put(UsageMessageSpec.SECTION_KEY_DESCRIPTION, HelpLayout::description);
        sections.put(UsageMessageSpec.SECTION_KEY_PARAMETER_LIST, HelpLayout::arguments);
        sections.put(UsageMessageSpec.SECTION_KEY_OPTION_LIST, HelpLayout::options);
        sections.put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING, help -> "");
        sections.put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, HelpLayout::commands);
        sections.put(UsageMessageSpec.SECTION_KEY_FOOTER, HelpLayout::examples);
        root.setHelpSectionMap(sections);
    }

    /** Returns the command with its required options and its arguments, such as {@code stardust stop [OPTIONS] VM...}. */
    static String synopsis(CommandSpec command) {
        if (!command.subcommands().isEmpty()) {
            return command.qualifiedName() + " COMMAND";
        }
        StringBuilder text = new StringBuilder(command.qualifiedName() + " [OPTIONS]");
        command.options().stream()
                .filter(option -> option.required() && option.group() == null)
                .forEach(option -> text.append(" " + option.longestName() + " " + option.paramLabel()));
        command.positionalParameters().stream()
                .filter(argument -> !argument.hidden())
                .forEach(argument -> {
                    String label = argument.paramLabel() + (argument.isMultiValue() ? "..." : "");
                    text.append(argument.arity().min() == 0 ? " [" + label + "]" : " " + label);
                });
        return text.toString();
    }

    /** Returns the command's options by heading. Only {@code run} has more than one heading. */
    static Map<String, List<OptionSpec>> optionGroups(CommandSpec command) {
        Map<String, List<OptionSpec>> groups = new LinkedHashMap<>();
        List<OptionSpec> rest = new ArrayList<>(command.options());
        if (command.userObject() instanceof RunCommand) {
            for (Group group : RUN_OPTION_GROUPS) {
                List<OptionSpec> options =
                        group.members().map(command::findOption).toList();
                groups.put(group.heading(), options);
                rest.removeAll(options);
            }
        }
        rest.sort(Help.createShortOptionNameComparator());
        groups.put(groups.isEmpty() ? "Options" : "Other options", rest);
        return groups;
    }

    /** Returns an option's names with the label of its value, or an argument's label. */
    static String label(ArgSpec argument) {
        return argument instanceof OptionSpec option
                ? String.join(", ", option.names()) + (option.arity().max() > 0 ? " " + option.paramLabel() : "")
                : argument.paramLabel();
    }

    /**
     * Appends text to {@code start} and wraps it. Unlike picocli, this breaks only at spaces, which keeps paths and addresses intact. A lone
     * dash stays with the previous word, because it would look like a list item at the start of a line.
     */
    static String wrap(String start, String text, int indent, int width) {
        StringBuilder lines = new StringBuilder();
        StringBuilder line = new StringBuilder(start);
        String separator = "";
        for (String word : text.split(" (?!- )")) {
            if (line.length() + separator.length() + word.length() > width) {
                lines.append(line).append('\n');
                line = new StringBuilder(" ".repeat(indent)).append(word);
            } else {
                line.append(separator).append(word);
            }
            separator = " ";
        }
        return lines.append(line).append('\n').toString();
    }

    private static String description(Help help) {
        return Arrays.stream(help.commandSpec().usageMessage().description())
                .map(paragraph -> (isRoot(help) ? "" : "\n") + wrap("", paragraph, 0, WIDTH))
                .collect(Collectors.joining());
    }

    private static String table(List<? extends ArgSpec> arguments) {
        return arguments.stream()
                .filter(argument -> !argument.hidden())
                .map(HelpLayout::row)
                .collect(Collectors.joining());
    }

    private static String row(ArgSpec argument) {
        String label = label(argument);
        String start = (label.startsWith("--") ? "      " : "  ") + label;
        String text = String.join(" ", argument.description());
        int gap = DESCRIPTION_COLUMN - start.length();
        return gap >= 2
                ? wrap(start + " ".repeat(gap), text, DESCRIPTION_COLUMN, WIDTH)
                : start + "\n" + wrap(" ".repeat(DESCRIPTION_COLUMN), text, DESCRIPTION_COLUMN, WIDTH);
    }

    private static boolean isRoot(Help help) {
        return help.commandSpec().parent() == null;
    }

    private static String arguments(Help help) {
        return section("Arguments", table(help.commandSpec().positionalParameters()));
    }

    private static String options(Help help) {
        if (!help.commandSpec().subcommands().isEmpty()) {
            return ""; // A group has only --help and --version.
        }
        StringBuilder text = new StringBuilder();
        optionGroups(help.commandSpec()).forEach((heading, options) -> text.append(section(heading, table(options))));
        return text.toString();
    }

    private static String commands(Help help) {
        Map<String, CommandLine> all = help.commandSpec().subcommands();
        if (!isRoot(help)) {
            return section(
                    "Commands", summaries(all.values().stream().distinct().toList()));
        }
        List<String> everyday = EVERYDAY_GROUPS.stream().flatMap(Group::members).toList();
        String others = COMMAND_GROUPS.stream()
                .flatMap(Group::members)
                .filter(name -> !everyday.contains(name))
                .sorted()
                .collect(Collectors.joining(", "));
        return sections(EVERYDAY_GROUPS, all) + section("Other commands", wrap("  ", others, 2, WIDTH));
    }

    /** Returns the page of {@code help --all}. */
    static String allCommands(CommandLine root) {
        return "Usage: " + synopsis(root.getCommandSpec()) + "\n" + sections(COMMAND_GROUPS, root.getSubcommands())
                + String.format("%nShort forms of image commands: %s.%n", String.join(", ", ShortForms.names()));
    }

    private static String sections(List<Group> groups, Map<String, CommandLine> all) {
        return groups.stream()
                .map(group -> section(
                        group.heading(),
                        summaries(group.members()
                                .filter(all::containsKey)
                                .map(all::get)
                                .toList())))
                .collect(Collectors.joining());
    }

    private static String summaries(List<CommandLine> commands) {
        return commands.stream()
                .map(command -> String.format(
                        "  %-20s %s%n",
                        command.getCommandName(),
                        command.getCommandSpec().usageMessage().description()[0]))
                .collect(Collectors.joining());
    }

    private static String examples(Help help) {
        String[] examples = help.commandSpec().usageMessage().footer();
        if (isRoot(help)) {
            return String.format(
                    "%n'stardust help --all' describes all commands, and '%s' the options of one.%n--version prints the version.%n",
                    examples[0]);
        }
        return section(
                "Examples",
                Arrays.stream(examples).map(example -> "  " + example + "\n").collect(Collectors.joining()));
    }

    private static String section(String heading, String body) {
        return body.isEmpty() ? "" : String.format("%n%s:%n%s", heading, body);
    }
}
