package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.registry.Reference;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.compose.Preparation.Mode;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images.Sought;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.spec.SpecException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the decisions of a preparation against a fake cluster. {@code RouteRightsTest} prepares projects on a real node. */
class PreparationTest {
    @TempDir
    Path directory;

    private final FakeCluster cluster = new FakeCluster();
    private String project = "shop";
    private Translation translation;

    private Preparation.Result prepare(Mode mode, String services) throws IOException {
        Files.writeString(directory.resolve("Dockerfile"), "FROM scratch");
        String text = "{services: {" + services + "}, volumes: {data: {external: true}}}";
        translation = Translation.of(new ComposeOptions(
                List.of(Path.of("compose.yaml")),
                directory,
                Map.of("KEY", "value"),
                List.of(),
                List.of(),
                project,
                false,
                file -> text,
                false));
        return new Preparation(translation, mode, cluster, cluster).run();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
            CHECK   | ''
            PREVIEW | build shop-new, pull absent-1
            PLAN    | create directories, build shop-new, pull absent-1, store
            DEPLOY  | create directories, build shop-new, build shop-forced, pull absent-1, pull fresh-1, store
            REBUILD | create directories, build shop-new, build shop-old, build shop-forced, pull absent-1, pull fresh-1, store
            """)
    void eachModeChangesOnlyWhatItMay(Mode mode, String changes) throws IOException {
        List.of("shop-old", "shop-forced", "loaded").forEach(name -> cluster.images.put(name, null));
        List.of("fresh", "present").forEach(name -> cluster.images.put(name + "-1", "r.test/" + name + ":1"));

        Preparation.Result result = prepare(
                mode,
                """
                absent: {image: 'r.test/absent:1', environment: {A: $KEY}, volumes: ['./out:/out']},
                fresh: {image: 'r.test/fresh:1', pull_policy: always},
                again: {image: 'r.test/fresh:1', pull_policy: always},
                present: {image: 'r.test/present:1'},
                loaded: {image: loaded, pull_policy: always},
                user: {image: shop-new},
                new: {build: .}, old: {build: .}, forced: {build: ., pull_policy: build}""");

        assertEquals(changes, String.join(", ", cluster.changes));
        assertEquals(mode != Mode.CHECK, result.complete());
        assertTrue(translation.text().contains("@v1"), translation.text());
    }

    @Test
    void reportsEachPullWithItsServiceAndEachWarningOnce() throws IOException {
        String service = "{image: 'r.test/app:1', environment: {A: $KEY}}";
        assertEquals(
                List.of("a warning"),
                prepare(Mode.DEPLOY, "a: " + service + ", b: " + service).notes());
        assertEquals(List.of("pulling the image r.test/app:1 for a"), cluster.steps);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
            pull_policy: never    | the image app of web is not in the cluster
            volumes: ['data:/d']  | create it with 'stardust volume create data'
            """)
    void namesWhatIsMissingAndChangesNothing(String setting, String message) {
        ClusterException failure =
                assertThrows(ClusterException.class, () -> prepare(Mode.DEPLOY, "web: {image: app, " + setting + "}"));
        assertEquals(ErrorCode.NOT_FOUND, failure.code());
        assertTrue(failure.getMessage().contains(message), failure.getMessage());
        assertEquals(List.of(), cluster.changes);
    }

    @Test
    void onlyNewImagesGetThePrefixOfALimitedToken() throws IOException {
        cluster.prefix = "ann";
        cluster.images.put("renamed", "r.test/pulled:1");
        cluster.images.put("loaded-1", null);
        prepare(
                Mode.DEPLOY,
                "a: {image: 'r.test/pulled:1'}, b: {image: 'loaded:1'}, c: {image: " + "x".repeat(40) + "}");
        assertEquals(
                List.of("renamed", "loaded-1", "ann-" + "x".repeat(36)),
                translation.images().stream().map(ServiceImage::name).toList());
    }

    @Test
    void pullsAnImageWhoseNameBelongsToTheBuildOfAnotherService() throws IOException {
        prepare(Mode.DEPLOY, "a: {image: r.test/app, build: .}, b: {image: app}");
        assertEquals(
                "docker.io/library/app:latest",
                cluster.images.get(translation.images().get(1).name()));
    }

    @ParameterizedTest
    @CsvSource({"shop, app", "shop-clone, shop-clone-app"})
    void aCloneBuildsANamedImageUnderItsOwnName(String deployment, String image) throws IOException {
        project = deployment;
        prepare(Mode.REBUILD, "a: {image: app, build: .}, b: {image: app}");
        assertEquals(List.of("build " + image), cluster.changes);
        assertEquals(
                List.of(image, image),
                translation.images().stream().map(ServiceImage::name).toList());
    }

    @Test
    void usesPlainHttpOnlyOnLoopback() throws IOException {
        cluster.tlsFails = true;
        prepare(Mode.DEPLOY, "a: {image: 'localhost:5000/near'}");
        assertThrows(ClusterException.class, () -> prepare(Mode.DEPLOY, "a: {image: localhost.test/far}"));
        assertEquals(List.of("pull near"), cluster.changes);
    }

    @Test
    void volumesFromNeverHidesAVolumeOfTheImage() throws IOException {
        cluster.images.put("database", null);
        String services = "db: {image: database%s}, backup: {image: database, volumes_from: [db]}";
        String why = assertThrows(SpecException.class, () -> prepare(Mode.DEPLOY, services.formatted("")))
                .getMessage();
        assertTrue(why.contains("add '- /data' to the volumes of db"), why);
        assertTrue(
                prepare(Mode.DEPLOY, services.formatted(", volumes: [/data/]")).complete());
    }

    @Test
    void anotherTeamsImageDoesNotStandForAReferenceOfSimilarName() throws IOException {
        cluster.prefix = "shop-";
        cluster.images.put("other-db-1", null);

        prepare(Mode.PREVIEW, "db: {image: 'r.test/other/db:1'}");

        assertEquals(List.of("pull shop-other-db-1"), cluster.changes);
    }

    private static final class FakeCluster implements Preparation.Cluster, Preparation.Workstation {
        /** The reference of each image, which is null for a built or loaded one. */
        final Map<String, String> images = new HashMap<>();

        final List<String> changes = new ArrayList<>();
        final List<String> steps = new ArrayList<>();
        String prefix = "";
        boolean tlsFails;

        @Override
        public Volumes.Volume[] volumes() {
            return new Volumes.Volume[0];
        }

        @Override
        public Sought seek(String name, boolean remote) {
            if (!remote && images.containsKey(name)) {
                return new Sought(
                        name,
                        images.get(name),
                        name,
                        List.of(),
                        true,
                        "",
                        name.equals("database") ? List.of("/data") : List.of(),
                        name.startsWith("other-"));
            }
            Reference reference = Reference.parse(name, "docker.io");
            String pulled = images.keySet().stream()
                    .filter(image -> reference.toString().equals(images.get(image)))
                    .findFirst()
                    .orElse(null);
            return new Sought(
                    pulled, reference.toString(), reference.imageName(), List.of(), true, "", List.of(), false);
        }

        @Override
        public boolean isClone(String deployment) {
            return deployment.endsWith("-clone");
        }

        @Override
        public Deployments.Details deployment(String name) {
            return new Deployments.Details(
                    name, List.of(), List.of(), null, null, null, null, null, null, null, null, List.of());
        }

        @Override
        public String withPrefix(String name) {
            return NamedToken.withPrefix(prefix, name);
        }

        @Override
        public void pull(Sought image, String name, boolean plainHttp) {
            if (tlsFails && !plainHttp) {
                throw new ClusterException(ErrorCode.REFUSED, "no TLS");
            }
            images.put(name, image.reference());
            changes.add("pull " + name);
        }

        @Override
        public Secrets.Stored stage(StoredValue value, boolean store) {
            if (store) {
                changes.add("store");
            }
            return new Secrets.Stored(value.name(), "v1", List.of(), List.of("a warning"), null);
        }

        @Override
        public void report(String step) {
            steps.add(step);
        }

        @Override
        public void shareDirectories(boolean create) {
            if (create) {
                changes.add("create directories");
            }
        }

        @Override
        public void build(ServiceImage image, boolean exists) {
            images.put(image.name(), null);
            changes.add("build " + image.name());
        }
    }
}
