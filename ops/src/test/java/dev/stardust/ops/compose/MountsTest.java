package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.ops.tools.copy.DirectoryValue;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.VolumeScopes;
import dev.stardust.vm.state.HostEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.yaml.snakeyaml.Yaml;

/** Checks which mounts become disks, shared volumes, copies and host directories. */
final class MountsTest {
    @TempDir
    Path directory;

    private Binds binds = Binds.ON_HOST;
    private boolean container;
    private String definitions = "v: {}";
    private Integer level = HostEntry.LEVEL;
    private final List<Volume> existing = new ArrayList<>();

    @BeforeEach
    void createDirectories() throws IOException {
        Files.createDirectories(directory.resolve("d/in"));
        Files.writeString(directory.resolve("d/file"), "text");
        Files.createSymbolicLink(directory.resolve("link"), Path.of("/etc"));
    }

    private Translation translate(String a, String b) {
        return translate(a, b, "");
    }

    private Translation translate(String a, String b, String c) {
        String text = "{services: {a: {image: a, %s}, b: {image: b, %s}, c: {image: c, %s}}, volumes: {%s}}"
                .formatted(a, b, c, definitions);
        return Translation.of(
                new ComposeOptions(
                        List.of(Path.of("compose.yaml")),
                        directory,
                        Map.of(),
                        List.of(),
                        List.of(),
                        "p",
                        container,
                        file -> text,
                        false,
                        binds),
                new DeployedState(
                        () -> existing.toArray(Volume[]::new),
                        () -> new Nodes.Host[] {
                            new Nodes.Host(
                                    "1", "n", "alive", "", "leader", 0, 0, 0, 0, "", "", level, true, true, true, null)
                        },
                        name -> Optional.empty()));
    }

    /** Describes each mount as its service, its source and its options. */
    private String mounts(Translation translation) {
        DeploymentSpec.parse("d.yaml", translation.text());
        JsonNode file = new ObjectMapper().valueToTree(new Yaml().load(translation.text()));
        List<String> all = new ArrayList<>();
        for (JsonNode vm : file.get("vms")) {
            String service = vm.get("name").asText();
            vm.path("files")
                    .forEach(copy -> all.add(
                            service + (copy.has("keptIn") ? " kept" : " copy") + (copy.has("readOnly") ? " ro" : "")));
            for (JsonNode mount : vm.path("volumes")) {
                all.add(service + " "
                        + mount.path("name")
                                .asText(mount.path("folder").asText().replace(directory.toString(), "."))
                        + (mount.has("subpath") ? "/" + mount.get("subpath").asText() : "")
                        + (mount.path("shared").asBoolean() ? " shared" : "")
                        + (mount.has("readOnly") ? " ro" : ""));
            }
        }
        return String.join(", ", all);
    }

    private String mounts(String ofA, String ofB) {
        return mounts(translate("volumes: [" + ofA + "]", "volumes: [" + ofB + "]"));
    }

    private static void assertContains(Object text, String part) {
        assertTrue(text.toString().contains(part), text::toString);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            v:/x:Z     | ''        | a v
            v:/x       | v:/y:ro   | a v shared, b v shared ro
            v:/x:ro    | v:/y:ro   | a v ro, b v ro
            v:/x, v:/y | ''        | a v shared, a v shared
            {type: volume, source: v, target: /x, volume: {subpath: ./in/}} | '' | a v/in shared
            """)
    void sharesAVolumeOnlyIfOneDiskCannotServeItsMounts(String ofA, String ofB, String expected) {
        assertEquals(expected, mounts(ofA, ofB));
    }

    @Test
    void volumesFromSharesAnonymousVolumesAndOrdersTheServices() {
        Translation translation = translate("volumes: [/x, 'v:/y']", "volumes_from: ['a:ro']");

        assertEquals("a a.x shared, a v shared, b a.x shared ro, b v shared ro", mounts(translation));
        assertContains(translation.text(), "a: started");
    }

    private static String after(String job) {
        return "depends_on: {" + job + ": {condition: service_completed_successfully}}";
    }

    /** In a service's keys, W and R stand for a writable and a read-only mount, and JOB for waiting until a has completed. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            W                    | JOB, W             | ''                   | a v, b v
            W                    | JOB                | depends_on: [b], W   | a v, c v
            W                    | JOB, R             | JOB, R               | a v, b v ro, c v ro
            R                    | JOB, W             | ''                   | a v ro, b v
            W                    | JOB, W             | JOB, R               | a v shared, b v shared, c v shared ro
            W                    | depends_on: [a], W | JOB                  | a v shared, b v shared
            W                    | JOB, scale: 2, W   | ''                   | a v shared, b v shared
            x-stardust: {schedule: "0 3 * * *"}, W | JOB, W | ''             | a v shared, b v shared
            """)
    void servicesThatNeverRunTogetherTakeTurns(String a, String b, String c, String expected) {
        String[] keys = Stream.of(a, b, c)
                .map(text -> text.replace("W", "volumes: ['v:/x']")
                        .replace("R", "volumes: ['v:/x:ro']")
                        .replace("JOB", after("a")))
                .toArray(String[]::new);

        assertEquals(expected, mounts(translate(keys[0], keys[1], keys[2])));
    }

    @Test
    void turnsWorkForContainersAndReadersFailOverButOlderNodesNeedAFileServer() {
        String reader = "restart: always, volumes: ['v:/x:ro'], " + after("a");
        assertEquals(
                List.of(),
                translate("volumes: ['v:/x']", reader, "restart: always").limits());
        assertContains(
                translate("volumes: ['v:/x', './d:/d']", reader).limits(),
                "b cannot migrate or fail over: its volume v ties it to a");
        container = true;
        assertEquals("a v, b v ro", mounts(translate("volumes: ['v:/x']", reader)));

        container = false;
        level = null;
        assertEquals("a v shared, b v shared ro", mounts(translate("volumes: ['v:/x']", reader)));
    }

    @Test
    void aJobTakesTurnsOnTheVolumeOfABoundDirectory() {
        binds = new Binds(true, Set.of());
        String job = "volumes: ['./d:/x']";

        assertEquals("a bind.d, b bind.d", mounts(translate(job, job + ", " + after("a"))));
        assertEquals("a bind.d, b bind.d ro", mounts(translate(job, "volumes: ['./d:/x:ro'], " + after("a"))));
        assertEquals(
                "a bind.d shared, b bind.d/in shared", mounts(translate(job, "volumes: ['./d/in:/x'], " + after("a"))));
    }

    @Test
    void aSingleReplicaMountsTheVolumesOfItsBoundPathsUnderTheirOwnNames() {
        binds = new Binds(true, Set.of());
        Translation translation =
                translate("volumes: ['./e:/x']", "scale: 1, volumes: ['./e:/x', './d/file:/y'], " + after("a"));

        assertEquals(
                translation.boundVolumes().keySet(),
                DeploymentSpec.parse("d.yaml", translation.text()).vms().stream()
                        .flatMap(vm -> vm.extras().volumes().stream())
                        .map(VolumeMount::name)
                        .collect(Collectors.toSet()));
    }

    @Test
    void aBoundDirectoryStaysInTheVolumeOfItsFormerSingleReplica() {
        binds = new Binds(true, Set.of());
        exists("p-bind.d", null);
        exists("p-bind.d-1", null, "p-a-1");
        assertEquals("a bind.d-1", mounts(translate("scale: 1, volumes: ['./d:/x']", "")));
        Translation scaled = translate("scale: 2, volumes: ['./d:/x']", "");
        assertEquals("a bind.d-1 shared", mounts(scaled));
        assertEquals(Map.of(), scaled.abandonedVolumes(Set.of("p-bind.d", "p-bind.d-1")));

        existing.clear();
        exists("p-bind.d", null, "p-a");
        exists("p-bind.d-1", null, "p-a-1");
        assertEquals("a bind.d", mounts(translate("volumes: ['./d:/x']", "")));
    }

    private String ofReplicas() {
        return mounts(translate("scale: 2, volumes: ['v:/x', /y]", ""));
    }

    @Test
    void replicasShareANamedVolumeUnlessTheFileChoosesOtherwise() {
        assertEquals("a v shared, a a.y", ofReplicas());
        assertEquals("a v shared", mounts(translate("x-stardust: {count: 2}, volumes: ['v:/x']", "")));
        assertEquals("a v ro", mounts(translate("scale: 2, volumes: ['v:/x:ro']", "")));
        container = true;
        assertContains(assertThrows(ClusterException.class, this::ofReplicas), "add 'x-stardust: {shared: false}'");
        definitions = "v: {x-stardust: {shared: false}}";
        assertEquals("a v, a a.y", ofReplicas());
    }

    private void exists(String volume, String deployment, String... vms) {
        existing.add(new Volume(volume, "n", 0, List.of(vms), null, null, deployment, null));
    }

    @Test
    void replicasKeepTheSeparateVolumesThatTheyHave() {
        exists("p-v-2", null, "p-a-2");
        assertEquals("a v, a a.y", ofReplicas());
        assertContains(translate("scale: 3, volumes: ['v:/x']", "").warnings(), "keep their separate volumes v");
        container = true;
        assertEquals("a v, a a.y", ofReplicas());

        container = false;
        existing.clear();
        exists("p-v-2", null);
        assertEquals("a v, a a.y", ofReplicas());
        definitions = "v: {x-stardust: {shared: true}}";
        assertEquals("a v shared, a a.y", ofReplicas());
        definitions = "v: {}";
        exists("p-v-1", null, "p-v-nfs");
        assertEquals("a v shared, a a.y", ofReplicas());
    }

    @Test
    void aSimilarlyNamedVolumeSplitsNoReplicas() {
        exists("p-v-2", "p-v");
        exists("p-v-2024", null);
        assertEquals("a v shared, a a.y", ofReplicas());
        exists("p-v-2", "p");
        definitions = "v: {}, v-2: {}";
        assertEquals("a v shared, a a.y", ofReplicas());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
            volumes: ['v:/x', /anonymous] | ""
            volumes: ['v:/x:ro']          | volumes: ['v:/y:ro']
            volumes: ['v:/x:ro'], depends_on: {b: {condition: service_completed_successfully}} | volumes: ['v:/y']
            ports: ['8080:80']            | ""
            """)
    void aScaledServiceMountsWhatATranslationWithReplicasMounts(String a, String b) {
        definitions = "v: {}";
        String scaled = ScaledFile.of("c.yaml", translate(a, b).text(), Map.of(), Map.of("a", 3))
                .text();

        assertEquals(
                DeploymentSpec.parse("d.yaml", translate("scale: 3, " + a, b).text()),
                DeploymentSpec.parse("d.yaml", scaled));
    }

    @Test
    void containersAreNotScaledOntoSeparateCopiesOfANamedVolume() {
        definitions = "v: {}";
        container = true;
        String file = translate("volumes: ['v:/x']", "").text();

        ClusterException refusal =
                assertThrows(ClusterException.class, () -> ScaledFile.of("c.yaml", file, Map.of(), Map.of("a", 2)));
        assertTrue(refusal.getMessage().contains("shared: false"), refusal::getMessage);
    }

    @Test
    void theStoredFileShowsTheChosenRuntimeWhateverTheServicesOverride() {
        for (boolean chosen : List.of(true, false)) {
            container = chosen;
            for (String own : List.of("", "x-stardust: {runtime: vm}", "x-stardust: {runtime: container}")) {
                assertEquals(
                        chosen, ChosenRuntime.isContainer(translate(own, own).text()), own);
            }
        }
    }

    @Test
    void thePlanReportsThatASharedVolumeHasNoAcls() {
        String mount = "volumes: ['v:/x']";
        String notes = new StorageNotes("d.yaml", translate(mount, mount).text(), null)
                .limits()
                .toString();

        assertTrue(notes.contains("volume p-v is shared") && notes.contains("no POSIX ACLs"), notes);
        assertEquals(List.of(), new StorageNotes("d.yaml", translate(mount, "").text(), null).limits());
    }

    @Test
    void aNamedVolumeIsNotAnonymousWhateverItsName() {
        definitions = "a.x: {}, v: {name: p-v}";
        String text = translate("volumes: ['a.x:/x', /y, 'v:/z']", "").text();

        assertEquals(
                new VolumeScopes(Set.of("p-v"), Set.of("p-a.y"), Set.of("p-v")),
                DeploymentSpec.parse("d.yaml", text).scopes());
    }

    @Test
    void deployingOneServiceTakesAlongThoseWhoseVolumeIsNoLongerShared() {
        String shared = translate("volumes: ['v:/x']", "volumes: ['v:/x']").text();
        String inTurns = translate("volumes: ['v:/x']", "volumes: ['v:/x', /y], " + after("a"))
                .text();

        MergedFile merged = MergedFile.of("d.yaml", inTurns, "d.yaml", shared, Set.of("b"));

        assertEquals(Set.of("a", "b"), merged.taken());
        assertEquals(DeploymentSpec.parse("d.yaml", inTurns), DeploymentSpec.parse("d.yaml", merged.text()));
    }

    @Test
    void containersCannotShareAVolume() {
        container = true;

        assertContains(assertThrows(ClusterException.class, () -> mounts("v:/x", "v:/x")), "because a and b share it");
    }

    @Test
    void warnsOfSocketsInASharedVolume() {
        assertContains(
                translate("volumes: ['v:/var/run/db']", "volumes: ['v:/db']").warnings(), "Connect with TCP instead");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            ./d:/x    | ''           | a ./d                | a bind.d
            ./new:/x  | ''           | a ./new              | a bind.new
            ./d:/x:ro | ./d:/x:ro    | a copy, b copy       | a copy, b copy
            ./d:/x    | ./d:/x:ro    | a ./d, b ./d ro      | a bind.d shared, b bind.d shared ro
            ./d:/x    | ./d/in:/x:ro | a ./d, b ./d/in ro   | a bind.d shared, b bind.d/in shared ro
            ./d/in:/x | ./d:/x:ro    | a ./d/in, b ./d ro   | a bind.d-in shared, b copy, b bind.d-in shared ro
            ./d:/x    | ./d/file:/x  | a ./d, b ./d/file    | a bind.d shared, b bind.d/file shared
            ./d:/x    | ./d/file:/x:ro | a ./d, b ./d/file ro | a bind.d shared, b bind.d/file shared ro
            ./d/file:/x    | ''             | a ./d/file               | a kept, a bind.d-file-file
            ./d/file:/x:ro | ''             | a copy                   | a copy
            ./d/file:/x    | ./d/file:/x:ro | a ./d/file, b ./d/file ro | a kept, a bind.d-file-file shared, b kept ro, b bind.d-file-file shared
            ./d/file:/x    | ./d:/x:ro      | a ./d/file, b ./d ro     | a kept, a bind.d-file-file shared, b copy, b kept ro, b bind.d-file-file shared
            /etc/passwd:/x:ro | /usr:/x:ro  | a /etc/passwd ro, b /usr ro | a /etc/passwd ro, b /usr ro
            ./link:/x:ro   | ''             | a ./link ro              | a ./link ro
            /etc:/x   | ''           | a /etc               | a /etc
            """)
    void everyServiceSeesTheWritesToABoundPath(String ofA, String ofB, String onHost, String inVolumes) {
        assertEquals(onHost, mounts(ofA, ofB));
        binds = new Binds(true, Set.of());
        assertEquals(inVolumes, mounts(ofA, ofB));
    }

    @Test
    void aKeptDirectoryStaysOnTheHostAndTheFileRemembersIt() {
        binds = new Binds(true, Set.of(directory.resolve("d").toString(), "./typo"));
        Translation translation = translate("volumes: ['./d:/x']", "volumes: ['./new:/x']");

        assertEquals("a ./d, b bind.new", mounts(translation));
        assertEquals(
                Map.of(
                        "p-bind.d", new Translation.BoundVolume(directory.resolve("d"), false),
                        "p-bind.new", new Translation.BoundVolume(directory.resolve("new"), true)),
                translation.boundVolumes());
        assertContains(translation.warnings(), "no service binds typo");
        assertEquals(new Binds(true, Set.of("d", "typo")), Binds.rememberedIn(translation.text()));
    }

    @Test
    void aTimeZoneFileIsAReadOnlyCopy() {
        assumeTrue(Files.exists(Path.of("/etc/localtime")), "not run here: this machine has no /etc/localtime");

        assertEquals("a copy, b copy", mounts("/etc/localtime:/x", "/etc/localtime:/x:ro"));
    }

    @Test
    void aPartialDeployRemembersTheSourcesOfAllCopies() {
        String older = translate("volumes: ['./d/file:/x:ro']", "").text();
        String newer = translate("", "volumes: ['./d/in:/x:ro']").text();

        assertEquals(
                2,
                FileCopy.rememberedIn(MergedFile.of("new.yaml", newer, "old.yaml", older, Set.of("b"))
                                .text())
                        .size());
    }

    @Test
    void aWritableFileNamesTheRemediesForItsPin() {
        Translation translation = translate("volumes: ['./d/file:/x']", "volumes: ['./d/in:/x:ro']");

        assertContains(translation.limits(), "the file d/file pins it");
        assertContains(translation.limits(), "add '--binds volumes'");
        assertContains(translation.limits(), "If it only reads the file, add ':ro'");
        assertEquals(
                List.of(directory.resolve("d/in").toString()),
                FileCopy.rememberedIn(translation.text()).stream()
                        .map(FileCopy::source)
                        .toList());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            volumes: ['./d:/x']        | true
            volumes: ['./d/in:/x']     | true
            volumes: ['./d/file:/x']   | true
            volumes: ['./d2:/x']       | false
            volumes: ['./d:/x:ro']     | false
            volumes: ['./d:/x:nolock'] | false
            volumes: [{type: bind, source: d, target: /x, x-stardust: {locks: false}}] | false
            volumes: ['./d2:/x'], scale: 2 | true
            volumes: ['./d:/x'], depends_on: [a] | true
            volumes: ['./d:/x'], depends_on: {a: {condition: service_completed_successfully}} | false
            """)
    void twoVmsCannotWriteToOneDirectoryAtOnce(String b, boolean refused) {
        Runnable check = () -> translate("volumes: ['./d:/x']", b).requireSingleWriters();

        if (refused) {
            assertContains(assertThrows(ClusterException.class, check::run), "':nolock'");
        } else {
            check.run();
        }
        container = true;
        check.run();
        container = false;
        binds = new Binds(true, Set.of());
        check.run();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            ./d/in:/x   | ./d:/x         | true
            ./d:/x      | ./d/in:/x      | true
            ./d:/x      | ./d:/x:ro      | true
            ./d:/x      | ./d/file:/x:ro | true
            ./d:/x      | ./d/file:/x    | true
            ./d/file:/x | ./d/file:/x:ro | true
            ./d/file:/x | ./d:/x         | true
            ./d/in:/x   | .:/x           | true
            ./d/in:/x   | ..:/x:ro       | true
            ./Long-name/of/a/directory/that/exceeds/the/limit/of/names/db:/x | ./Long-name/of/a/directory/that/exceeds/the/limit/of/names:/x | true
            ./d:/x      | ./d:/other     | false
            ./d/in:/x   | ./d/file:/x:ro | false
            ./d2:/x     | ./d:/x         | false
            ./d-old:/x  | ./d:/x         | false
            ./d-old/a:/x | ./d:/x:ro     | false
            ./d/old:/x  | ./d:/x         | true
            ./d/a-b:/x  | ./d:/x         | true
            ./d/Old:/x  | ./d:/x         | true
            ./d-in:/x   | ./d/in:/x      | false
            ./d/file:/x | ./d/file:/y    | false
            """)
    void aChangedBindDoesNotReturnToTheHostsData(String before, String after, boolean reverts) {
        binds = new Binds(true, Set.of());
        Translation first = translate("volumes: ['" + before + "']", "");
        Translation second = translate("volumes: ['" + after + "']", "");

        Set<String> existing = first.boundVolumes().keySet();
        assertEquals(
                reverts ? existing : Set.of(), second.abandonedVolumes(existing).keySet());
        assertEquals(reverts, Binds.revertedBy(second.text(), first.text()).isPresent());
    }

    @Test
    void aFileWithoutAChoiceRemembersTheHost() {
        assertEquals(Binds.ON_HOST, Binds.rememberedIn(translate("", "").text()));
        assertEquals(
                Binds.ON_HOST,
                Binds.rememberedIn(translate("command: x-binds", "").text()));
    }

    @Test
    void aMissingReadOnlyDirectoryIsEmptyUnlessItIsOfTheSystem() throws IOException {
        Translation translation = translate("volumes: ['./absent:/x:ro']", "volumes: ['/etc/absent:/x:ro']");

        assertEquals("a copy", mounts(translation));
        DirectoryValue.validate(translation.values().iterator().next().read());
        assertContains(translation.warnings(), "absent does not exist, so the service gets an empty directory");
        assertContains(translation.warnings(), "/etc/absent does not exist, so it is not mounted");
        assertContains(
                assertThrows(ClusterException.class, () -> mounts("{type: bind, source: absent, target: /x}", "")),
                "absent does not exist");
    }

    @Test
    void aServiceCanHaveSixteenVolumes() {
        String all = IntStream.range(0, 16).mapToObj(i -> "/m" + i).collect(Collectors.joining(", "));

        assertEquals(all.replace("/", "a a."), mounts(all, ""));
        assertContains(assertThrows(ClusterException.class, () -> mounts(all + ", /more", "")), "16");
    }
}
