package dev.stardust.chaos.soak;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.Cli;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

class SoakPartsTest {
    private static List<String> selected(List<SoakPart> parts, String soak) {
        return parts.stream()
                .map(SoakPart::arguments)
                .filter(arguments -> arguments.size() == 4 && arguments.get(1).equals(soak))
                .flatMap(arguments -> Stream.of(arguments.get(3).split(",")))
                .toList();
    }

    @Test
    void upgradePartsHaveVersionNamesAndAlsoAcceptCommits() throws IOException {
        List<SoakPart> parts = SoakParts.of(Cli.home());
        assertEquals(List.of("0.3", "0.4"), selected(parts, "upgrade"));
        assertEquals("upgrade-0.4", PartsCommand.named(parts, "upgrade-0.4").name());
        assertEquals(
                "upgrade-0.3", PartsCommand.named(parts, "upgrade-35eb6d87").name());
    }

    @Test
    void everySoakHasAPartWithValidOptions() throws IOException {
        List<SoakPart> parts = SoakParts.of(Cli.home());
        Set<String> missing = new TreeSet<>(Soaks.all().keySet());
        for (SoakPart part : parts) {
            List<String> arguments = part.arguments();
            if (arguments.get(0).equals("soak") && !arguments.get(1).equals("tests")) {
                Callable<Integer> soak = Soaks.all().get(arguments.get(1));
                new CommandLine(soak)
                        .setCaseInsensitiveEnumValuesAllowed(true)
                        .parseArgs(arguments.subList(2, arguments.size()).toArray(String[]::new));
                missing.remove(arguments.get(1));
            }
        }
        assertEquals(Set.of("all", "core"), missing);
        assertEquals(parts.size(), parts.stream().map(SoakPart::name).distinct().count());
        assertEquals(
                KvmSteps.ALL.stream().map(KvmSteps.Step::name).sorted().toList(),
                selected(parts, "kvm").stream().sorted().toList());
        assertTrue(selected(parts, "tests").contains("dev.stardust.chaos.linux.SystemsTest"));
    }

    /** Each part pays for the start of Maven and of its nodes. */
    @Test
    void taggedTestsFormFewPartsAndTheLastTakesTheRest() throws IOException {
        List<String> names = SoakParts.of(Cli.home()).stream()
                .map(SoakPart::name)
                .filter(name -> name.startsWith("tests-"))
                .toList();
        assertTrue(names.size() <= 16, names::toString);
        assertEquals("tests-other", names.get(names.size() - 1));
    }

    @Test
    void newTaggedClassesAreIncludedWhereverTheyAre(@TempDir Path home) throws IOException {
        Path sources = Files.createDirectories(home.resolve("m/src/test/java/dev/stardust/novel"));
        Files.writeString(sources.resolve("WholeTest.java"), "@Tag(\"soak\")\nclass WholeTest {}\n");
        Files.writeString(
                sources.resolve("PropertyTest.java"), "class PropertyTest {\n    @net.jqwik.api.Tag(\"soak\")\n}\n");
        Files.writeString(sources.resolve("ShortTest.java"), "@Tag(\"kvm\")\nclass ShortTest {}\n");
        assertEquals(
                List.of("dev.stardust.novel.PropertyTest", "dev.stardust.novel.WholeTest"),
                selected(SoakParts.of(home), "tests"));
    }

    @Test
    void coreHasTheLastReleaseAndTheExampleApplication() throws IOException {
        List<SoakPart> core = new PartsCommand.Core().parts(Cli.home());
        assertEquals("upgrade-0.4", PartsCommand.named(core, "upgrade-e2f34fb8").name());
        assertEquals(List.of("migrate"), selected(core, "kvm"));
        assertEquals(List.of("dev.stardust.chaos.linux.ComposeShopTest"), selected(core, "tests"));
    }

    /** {@link Checkout} cannot find out which part runs which of these classes. */
    @Test
    void partsDeclareThePagesThatSoakCommandsRead() throws IOException {
        Set<String> reads = new TreeSet<>();
        try (Stream<Path> sources = Files.list(Cli.home().resolve(Checkout.SOAK_COMMANDS))) {
            for (Path source :
                    sources.filter(path -> !path.endsWith("SoakParts.java")).toList()) {
                Checkout.MANUAL_PATH
                        .matcher(Files.readString(source))
                        .results()
                        .forEach(page -> reads.add(source.getFileName() + " " + page.group(1)));
            }
        }
        assertEquals(
                Set.of("KvmSteps.java README.md", "TutorialWalk.java docs/tutorial.md"),
                reads,
                "declare a new page in SoakParts");
        List<SoakPart> parts = SoakParts.of(Cli.home());
        assertEquals(
                List.of("README.md"), PartsCommand.named(parts, "kvm-readme").pages());
        assertEquals(
                List.of("docs/tutorial.md"),
                PartsCommand.named(parts, "packages-tutorial").pages());
    }

    @Test
    void noPageOfTheManualResetsEveryPart() throws IOException {
        assumeTrue(Files.exists(Cli.home().resolve(".git")), "not run here: needs a git clone");
        assertEquals(
                List.of(),
                new Checkout(Cli.home())
                        .dependencies(SoakPart.of("chaos", "chaos")).stream()
                                .filter(path -> path.matches("docs/.*|[^/]*md"))
                                .toList(),
                "code that all parts depend on names these pages, or a test that reads them");
    }
}
