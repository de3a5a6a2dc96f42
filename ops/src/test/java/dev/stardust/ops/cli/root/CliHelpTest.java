package dev.stardust.ops.cli.root;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

class CliHelpTest {
    /** About two screens. In a checkout, the launcher script adds one line. */
    private static final int MAX_OVERVIEW_LINES = 54;

    @Test
    void referencePageIsUpToDate() throws IOException {
        Path root = Path.of("").toAbsolutePath();
        while (!Files.isDirectory(root.resolve("docs/reference"))) {
            root = root.getParent();
        }
        Path file = root.resolve("docs/reference/cli.md");
        String generated = CliReference.generate();
        if (System.getenv("STARDUST_UPDATE_DOCS") != null) {
            Files.writeString(file, generated);
        }
        assertTrue(Files.readString(file).equals(generated), file + " is outdated. Run: " + CliReference.REGENERATE);
        assertEquals(
                List.of(),
                generated
                        .lines()
                        .filter(line -> line.length() > 120 && !line.startsWith("|"))
                        .toList());
    }

    @Test
    void everyCommandShowsExamplesThatParse() {
        for (CommandSpec command : CliReference.commands()) {
            String[] examples = command.usageMessage().footer();
            assertTrue(examples.length > 0, command.qualifiedName() + " has no example");
            String help = command.commandLine().getUsageMessage(CommandLine.Help.Ansi.OFF);
            for (String example : examples) {
                assertTrue(help.contains("\n  " + example + "\n"), help);
                String[] args = example.substring("stardust ".length()).split(" ");
                CommandLine parser = RootCommand.commandLine(args);
                List<CommandLine> parsed = parser.parseArgs(GuestCommandArguments.separated(parser, args))
                        .asCommandLineList();
                assertTrue(
                        parsed.stream()
                                .anyMatch(each ->
                                        each.getCommandSpec().userObject().getClass()
                                                == command.userObject().getClass()),
                        example);
                assertTrue(parsed.get(parsed.size() - 1).getSubcommands().isEmpty(), example + " lacks a subcommand");
            }
        }
    }

    @Test
    void aUsageErrorShowsAnExampleBeforeTheHelpHint() {
        CliRun run = CliRun.of("base", "rm");
        assertEquals(CliException.USAGE, run.code(), run.err());
        assertEquals(
                List.of("example: stardust base rm warm", "try: stardust base rm --help"),
                run.err().lines().skip(1).toList());
    }

    @Test
    void everyCommandOptionAndArgumentIsDescribedBySentences() {
        for (CommandSpec command : CliReference.commands()) {
            assertSentence(command.qualifiedName(), command.usageMessage().description()[0]);
            for (ArgSpec argument : command.args()) {
                if (!argument.hidden()) {
                    assertSentence(command.qualifiedName() + " " + argument, argument.description());
                }
            }
        }
    }

    private static void assertSentence(String subject, String... description) {
        String text = String.join(" ", description);
        assertTrue(text.matches("[A-Z].*\\."), subject + ": '" + text + "'");
    }

    @Test
    void overviewFitsOnTwoScreensAndNamesEveryCommand() {
        String overview = CliRun.good("--help");
        assertTrue(overview.lines().count() <= MAX_OVERVIEW_LINES, overview);
        assertEquals(
                List.of(), overview.lines().filter(line -> line.length() > 100).toList());
        assertTrue(overview.contains("'stardust help --all'"), overview);
        for (String name : RootCommand.commandLine().getSubcommands().keySet()) {
            assertTrue(overview.matches("(?s).*(\n  |, )" + name + "(  |,|\n).*"), name);
        }
    }

    @Test
    void helpAllListsEveryCommandOnOneShortLine() {
        List<String> lines = CliRun.good("help", "--all").lines().toList();
        assertEquals(
                List.of(), lines.stream().filter(line -> line.length() > 100).toList());
        for (String name : RootCommand.commandLine().getSubcommands().keySet()) {
            assertEquals(
                    1,
                    lines.stream()
                            .filter(line -> line.startsWith("  " + name + " "))
                            .count(),
                    name);
        }
    }

    @Test
    void runHelpPutsEveryVmOptionIntoAGroup() {
        String help = CliRun.good("run", "--help");
        assertTrue(help.matches("(?s).*\nNetwork options:\n.*--publish.*\nBoot options:\n.*"), help);
        assertEquals(
                List.of("--format", "--help", "--node", "--quiet", "--token-file", "--version", "-o"),
                HelpLayout.optionGroups(RootCommand.commandLine("run")
                                .getSubcommands()
                                .get("run")
                                .getCommandSpec())
                        .get("Other options")
                        .stream()
                        .map(option -> option.longestName())
                        .sorted()
                        .toList());
    }

    @Test
    void commandsOfOtherToolsGetASuggestion() {
        Map.ofEntries(
                        Map.entry("list", "ps"),
                        Map.entry("delete web", "rm VM"),
                        Map.entry("shell web", "exec -it VM sh"),
                        Map.entry("launch ubuntu", "run IMAGE"),
                        Map.entry("info", "inspect VM"),
                        Map.entry("help list", "ps"),
                        Map.entry("image list", "image ls"),
                        Map.entry("volume delete -f data", "volume rm"),
                        Map.entry("snapshot info s", "snapshot inspect"),
                        Map.entry("cluster info", "cluster status"))
                .forEach((typed, meant) -> {
                    String error = usageError(typed);
                    assertTrue(error.contains("\nDid you mean 'stardust " + meant + "'"), error);
                });
    }

    @Test
    void unknownCommandWithoutAnEquivalentPointsToTheHelp() {
        assertEquals(
                "stardust: there is no command 'cluster delete': see stardust cluster --help\n",
                usageError("cluster delete"));
        assertEquals("stardust: there is no command 'frob': see stardust --help\n", usageError("frob"));
        assertFalse(usageError("image --frob").contains("no command"));
    }

    @Test
    void completionScriptCoversSubcommands() {
        assertTrue(CliRun.good("generate-completion").contains("_picocli_stardust_volume_create"));
    }

    private static String usageError(String typed) {
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        CliContext context = new CliContext(Path.of(""), Map.of(), InputStream.nullInputStream(), output, output);
        String[] args = typed.split(" ");
        assertEquals(CliException.USAGE, Main.runTyped(context, args), Arrays.toString(args));
        return output.toString(Charset.defaultCharset());
    }
}
