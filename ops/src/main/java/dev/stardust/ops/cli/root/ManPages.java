package dev.stardust.ops.cli.root;

import dev.stardust.ops.setup.launch.ProductVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/** Writes a man page for each command when a package is built. The pages have the content of {@code --help}. */
final class ManPages {
    private final CommandSpec command;
    private final StringBuilder page = new StringBuilder();

    private ManPages(CommandSpec command) {
        this.command = command;
    }

    /** Argument: the directory for the pages. */
    public static void main(String[] args) throws IOException {
        write(RootCommand.commandLine().getCommandSpec(), Path.of(args[0]));
    }

    private static void write(CommandSpec command, Path directory) throws IOException {
        Files.writeString(directory.resolve(command.qualifiedName("-") + ".1"), new ManPages(command).render());
        for (CommandSpec subcommand : subcommands(command)) {
            write(subcommand, directory);
        }
    }

    private static List<CommandSpec> subcommands(CommandSpec command) {
        return command.subcommands().values().stream()
                .distinct()
                .map(CommandLine::getCommandSpec)
                .filter(spec -> !spec.usageMessage().hidden())
                .toList();
    }

    private String render() {
        String name = command.qualifiedName("-");
        page.append(".TH %s 1 \"\" \"Stardust %s\"\n.nh\n.ad l\n"
                .formatted(name.toUpperCase(Locale.ROOT), ProductVersion.number()));
        section("Name", List.of(line(name + " - " + summary(command))));
        section("Synopsis", List.of(line(HelpLayout.synopsis(command))));
        section("Description", paragraphs(command.usageMessage().description()));
        section("Arguments", items(command.positionalParameters()));
        HelpLayout.optionGroups(command).forEach((heading, options) -> section(heading, items(options)));
        section(
                "Commands",
                subcommands(command).stream()
                        .map(spec -> item(reference(spec), summary(spec)))
                        .toList());
        section("Examples", paragraphs(command.usageMessage().footer()));
        if (command.parent() != null) {
            section("See also", List.of(line(reference(command.parent()))));
        }
        return page.toString();
    }

    private void section(String heading, List<String> parts) {
        if (!parts.isEmpty()) {
            page.append(".SH ").append(heading.toUpperCase(Locale.ROOT)).append('\n');
            parts.forEach(page::append);
        }
    }

    private static String summary(CommandSpec command) {
        return command.usageMessage().description()[0];
    }

    private static String reference(CommandSpec command) {
        return command.qualifiedName("-") + "(1)";
    }

    private static List<String> paragraphs(String[] texts) {
        return Stream.of(texts).map(text -> ".PP\n" + line(text)).toList();
    }

    private static List<String> items(List<? extends ArgSpec> arguments) {
        return arguments.stream()
                .filter(argument -> !argument.hidden())
                .map(argument -> item(HelpLayout.label(argument), String.join(" ", argument.description())))
                .toList();
    }

    private static String item(String label, String text) {
        return ".TP\n.B " + line(label) + line(text);
    }

    /** Escapes the characters that roff would interpret, or replace by typographic ones that a shell rejects. */
    private static String line(String text) {
        return text.replace("\\", "\\e")
                        .replace("-", "\\-")
                        .replace("'", "\\(aq")
                        .replace("~", "\\(ti")
                        .replaceAll("(?m)^\\.", "\\\\&.")
                + "\n";
    }
}
