package dev.stardust.ops.cli.bundle;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleWriter;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs bundles against a node that records the request. Like an older node, it does not report their declarations. */
@Timeout(120)
class BundleDeclarationsTest {
    private static final String FILE = "web.smolmachine";

    @TempDir
    Path directory;

    private ApiServer node;
    private int port;
    private volatile String root;
    private volatile JsonNode requested;

    @BeforeEach
    void startNode() throws IOException {
        Routes routes = new Routes()
                .on(
                        Uploads.BEGIN,
                        call -> completedFuture(
                                read("{'path': '%s'}".formatted(call.body().path()), Uploads.State.class)))
                .on(DeploymentSnapshots.LIST, call -> completedFuture(new DeploymentSnapshots.Snapshot[0]))
                .on(Nodes.SELF, call -> completedFuture(read("{'name': 'node-1'}", Nodes.Self.class)))
                .on(
                        Bundles.CHECK,
                        call -> completedFuture(new Bundles.Checked(root, null, null, "web", List.of(), null)))
                .on(Bundles.RUN, call -> {
                    requested = call.body().vm();
                    return completedFuture(new Plan("", List.of(), null, null, List.of()));
                });
        node = new ApiServer(routes, "secret");
        port = LocalCluster.freePortBase(1);
        node.start("127.0.0.1", port);
        Files.writeString(directory.resolve("token"), "secret");
    }

    @AfterEach
    void stopNode() {
        node.close();
    }

    private static <T> T read(String json, Class<T> type) {
        return Json.read(json.replace('\'', '"'), type);
    }

    private void pack(String ports, String... folders) throws IOException {
        List<PortForward> all = Stream.of(ports.split(" "))
                .filter(text -> !text.isEmpty())
                .flatMap(text -> PortForward.parse(text).stream())
                .toList();
        ResolvedSpec vm = ResolvedSpec.of(
                DeploymentSpec.parse("f", "{name: a, vms: [{name: web}]}").vms().get(0), ClusterState.EMPTY, null);
        BundleWriter.write(
                directory.resolve(FILE),
                new PackedVm("", vm, new PackedVm.Wants(all, List.of(folders), null)),
                ids -> new byte[0],
                new BundleWriter.Options(1, null, null),
                Progress.NONE);
        try (BundleFile file = BundleFile.open(directory.resolve(FILE))) {
            root = file.root();
        }
    }

    private CliRun type(String command) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Map<String, String> variables = Map.of("STARDUST_NODE", "127.0.0.1:" + port, "STARDUST_TOKEN_FILE", "token");
        int code = Main.runTyped(
                new CliContext(directory, variables, InputStream.nullInputStream(), out, err), command.split(" "));
        return new CliRun(code, out.toString(UTF_8), err.toString(UTF_8));
    }

    private JsonNode run(String arguments) {
        CliRun run = type("run " + arguments);
        assertEquals(0, run.code(), run::toString);
        return requested;
    }

    private void assertRefused(int code, String command, String message) {
        CliRun run = type(command);
        assertTrue(run.code() == code && run.err().contains(message), run::toString);
        assertNull(requested);
    }

    private String ports(String arguments) {
        return run(arguments).at("/networks/0/ports").toString().replaceAll("[\"\\[\\]]", "");
    }

    @Test
    void appliesNothingWithoutTheOption() throws IOException {
        pack("8080:80", "/data");

        assertEquals("{}", run(FILE).toString());
    }

    @Test
    void explicitPortsReplaceThoseWithTheSameGuestPortOrHostPort() throws IOException {
        pack("8080:80 127.0.0.1:53:53/udp 22:22");

        assertEquals("8080:80,127.0.0.1:53:53/udp,22:22", ports("--apply-declared " + FILE));
        assertEquals(
                "81:80,22:23,53:53,127.0.0.1:53:53/udp",
                ports("--apply-declared " + FILE + " -p 81:80 -p 22:23 -p 53:53"));
        assertEquals("81:80,127.0.0.1:53:53/udp,22:22", ports("--apply-declared --net nat:81:80 " + FILE));
    }

    @Test
    void mountsKeepTheirDeclaredModeUnlessTheUserNamesOne() throws IOException {
        pack("", "/a:ro", "/b:ro", "/c", "/d");

        JsonNode mounts = run("--apply-declared " + FILE + " -v .:/a/ -v .:/b:rw -v .:/c -v .:/d:ro")
                .path("volumes");

        assertEquals(List.of("true", "false", "false", "true"), mounts.findValuesAsText("readOnly"));
        assertEquals(Collections.nCopies(4, directory.toString()), mounts.findValuesAsText("folder"));
    }

    @Test
    void everyDeclaredDirectoryNeedsAHostPathFromTheUser() throws IOException {
        pack("8080:80", directory + ":ro", "/data");

        assertRefused(
                CliException.USAGE,
                "run --apply-declared " + FILE + " -v .:/data",
                "\n  stardust run --apply-declared -v /HOST/DIRECTORY:" + directory + ":ro " + FILE + " -v .:/data\n");
        assertRefused(CliException.USAGE, "run --apply-declared " + FILE + " -v volume:/data", " and at /data,");
    }

    @Test
    void declaredTextControlsNeitherTheTerminalNorAShell() throws IOException {
        pack("", "/a'; touch x; '", "/\u009b2J\u202e");

        for (String command : List.of("run --apply-declared ", "bundle inspect ", "bundle inspect --json ")) {
            CliRun run = type(command + FILE);
            assertTrue((run.out() + run.err()).matches("(?s)[ -~\n]*2J[ -~\n]*"), run::toString);
        }
        String shown = type("bundle inspect " + FILE).out();
        assertTrue(
                shown.contains("run with    stardust run --apply-declared -v '/HOST/DIRECTORY:/a'\\''; touch x; '\\'''"
                        + " -v '/HOST/DIRECTORY:/?2J?' " + FILE + "\n"),
                shown);
    }

    @Test
    void suggestedCommandOmitsTheQueryOfAUrl() {
        String command = new BundleDeclarations(new Bundles.Declared(List.of(), List.of()), List.of(), List.of())
                .command(List.of("https://example.com/web.smolmachine?signature=secret"));

        assertFalse(command.contains("secret"), command);
    }

    @Test
    void refusesABundleThatChangedAfterItsDeclarationsWereRead() throws IOException {
        pack("8080:80");
        root = "0".repeat(64);

        assertRefused(CliException.CONFLICT, "run --apply-declared " + FILE, "has changed since it was checked");
    }

    @Test
    void misplacedOptionIsExplained() throws IOException {
        pack("8080:80");

        assertRefused(CliException.USAGE, "run " + FILE + " --apply-declared", "must come before the bundle");
        assertRefused(CliException.USAGE, "run --apply-declared busybox", "applies only to a .smolmachine bundle");
        assertRefused(CliException.USAGE, "run --apply-declared --net none " + FILE, "cannot be combined with -p");
    }
}
