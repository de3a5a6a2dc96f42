package dev.stardust.ops.node;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.ImageRequest;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.NodeOperations;
import dev.stardust.ops.api.VolumeRequest;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * A program that embeds two nodes with the Java API of version 0.1a. It must use nothing else, not even JUnit:
 * {@code soak upgrade} compiles this file against that version and runs it with the current jars.
 */
@SuppressWarnings("deprecation")
public final class OperationsProgram {
    private static final int LIMIT_S = 240;

    private OperationsProgram() {}

    /** Takes a directory and the first of 20 free ports. */
    public static void main(String[] arguments) throws Exception {
        Path folder = Path.of(arguments[0]);
        int ports = Integer.parseInt(arguments[1]);
        int exitCode = 1;
        try (EmbeddedNode one = start(folder, "one", ports);
                EmbeddedNode two = start(folder, "two", ports + 10)) {
            expect("standby", one.operations().node().path("state").asText());
            await(one.operations().init());
            await(two.join(one));
            useCluster(one, two, folder);
            exitCode = 0;
        } catch (Exception | AssertionError e) {
            e.printStackTrace(System.err);
        }
        System.exit(exitCode);
    }

    private static EmbeddedNode start(Path folder, String name, int portBase) throws Exception {
        return EmbeddedNode.start(
                "--data", folder.resolve(name).toString(), "--name", name, "--port-base", Integer.toString(portBase));
    }

    /** Works with a cluster of the hosts "one" and "two", and removes its VMs and volumes again. */
    static void useCluster(EmbeddedNode first, EmbeddedNode second, Path folder) throws Exception {
        NodeOperations one = first.operations();
        NodeOperations two = second.operations();
        expect("member", two.node().path("state").asText());
        expect(2, await(one.cluster()).path("alive").asInt());
        expect("alive", named(await(one.hosts()), "two").path("state").asText());

        byte[] disk = new byte[1 << 20];
        Arrays.fill(disk, (byte) 7);
        Path file = Files.write(folder.resolve("old.raw"), disk);
        JsonNode imported = await(one.importImage(ImageRequest.of("old-disk", file), new Job("import")));
        expect(disk.length, imported.path("sizeBytes").asInt());
        expect(imported.path("sha256"), named(await(two.images()), "old-disk").path("sha256"));

        await(one.createVolume(new VolumeRequest("old-data", "16MiB", "two")));
        expect("two", named(await(one.volumes()), "old-data").path("host").asText());
        await(one.removeVolume("old-data"));

        String deployment = "name: old\nvms:\n  - {name: old-web, memory: 32MiB, disks: [{image: old-disk}]}\n";
        expect(1, await(one.validate("old.yaml", deployment)).path("vms").asInt());
        expect(
                "running",
                named(await(one.deploy("old.yaml", deployment)).path("vms"), "old-web")
                        .path("state")
                        .asText());
        await(one.remove("old-web", true));

        await(one.run(JsonNodeFactory.instance
                .objectNode()
                .put("name", "old")
                .put("memory", "32MiB")
                .put("host", "one")));
        awaitLog(two, "old", "ready");
        expect(
                "two",
                await(one.migrate("old", "two", new Job("move"))).path("to").asText());
        expect("two", await(one.vm("old")).path("host").asText());
        await(one.stop("old"));
        expect("stopped", named(await(two.vms()), "old").path("state").asText());
        await(one.remove("old", false));
        try {
            throw new AssertionError("still there: " + await(one.vm("old")));
        } catch (ExecutionException e) {
            expect(ErrorCode.NOT_FOUND, ((ClusterException) e.getCause()).code());
        }
    }

    private static void awaitLog(NodeOperations node, String vm, String text) throws Exception {
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_S);
        while (!new String(
                        Base64.getDecoder()
                                .decode(await(node.log(vm, 0)).path("data").textValue()),
                        StandardCharsets.UTF_8)
                .contains(text)) {
            expect(true, System.nanoTime() - endNs < 0);
            Thread.sleep(20);
        }
    }

    private static JsonNode named(JsonNode list, String name) {
        for (JsonNode item : list) {
            if (item.path("name").asText().equals(name)) {
                return item;
            }
        }
        throw new AssertionError("no " + name + " in " + list);
    }

    private static void expect(Object wanted, Object found) {
        if (!wanted.equals(found)) {
            throw new AssertionError("expected " + wanted + ", found " + found);
        }
    }

    private static <T> T await(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
    }
}
