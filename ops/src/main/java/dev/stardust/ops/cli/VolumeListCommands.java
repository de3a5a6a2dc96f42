package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.VolumeInfo;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.StringJoiner;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** What can be done with volumes of the cluster, and with those of a store as well. */
final class VolumeListCommands {
    private static final long BYTES_PER_MIB = 1 << 20;

    private VolumeListCommands() {}

    /** A size as the cluster takes it, rounded up. */
    static String inMib(long sizeBytes) {
        if (sizeBytes < BYTES_PER_MIB) {
            throw new CliException(
                    CliException.USAGE, "a volume of the cluster has 16MiB at least: write its size like 512M or 10G");
        }
        return ((sizeBytes - 1) / BYTES_PER_MIB + 1) + "MiB";
    }

    /** With a store if one is named, else by the node. */
    abstract static class OfBoth extends AskCommand<JsonNode> {
        @Mixin
        private StoreOption store;

        /** Does it with a store; gives what is to be printed. */
        abstract JsonNode here(LocalStore local) throws IOException;

        @Override
        final JsonNode askHere() throws IOException {
            if (!store.isGiven()) {
                return null;
            }
            try (LocalStore local = store.open()) {
                return here(local);
            }
        }
    }

    @Command(
            name = "create",
            mixinStandardHelpOptions = true,
            description = "Makes a volume, which takes next to no room, whatever its size.")
    static final class Create extends OfBoth {
        @Parameters(paramLabel = "NAME", description = "its name")
        private String name;

        @Option(
                names = "--size",
                paramLabel = "SIZE",
                converter = Bytes.class,
                description = "its size, e.g. 10GiB, which it has without --store unless another is said")
        private Long sizeBytes;

        @Option(names = "--image", paramLabel = "IMAGE", description = "with --store: what an image holds")
        private String image;

        @Option(
                names = "--host",
                paramLabel = "HOST",
                description = "without --store: where (default: the node's host)")
        private String host;

        @Option(
                names = "--durability",
                paramLabel = "local|replicated",
                description = "Keep flushed writes on one host or on two (default: local). Not with --store.")
        private String durability;

        @Override
        JsonNode here(LocalStore local) throws IOException {
            StoreOrClusterAction.requireCluster(durability != null, "--durability");
            if ((sizeBytes == null) == (image == null)) {
                throw new CliException(CliException.USAGE, "of a store: give either --size or --image");
            }
            if (image != null) {
                local.volumes().createFrom(name, local.image(image));
            } else {
                local.volumes().create(name, sizeBytes);
            }
            return ApiClient.JSON.valueToTree(local.volumes().info(name));
        }

        @Override
        JsonNode ask(ApiClient client) {
            if (image != null) {
                throw new CliException(CliException.USAGE, "--image is for a store: name it by --store");
            }
            Volumes.Create volume =
                    new Volumes.Create(name, sizeBytes == null ? null : inMib(sizeBytes), host, durability);
            JsonNode created = client.tree(Volumes.CREATE, volume, "");
            if (durability != null && !created.has("durability")) {
                client.ask(Volumes.REMOVE, null, name);
                throw new CliException(
                        CliException.REFUSED,
                        "cannot create volume " + name + ": the node at " + client.address()
                                + " is too old for --durability. Upgrade the node, or omit the option");
            }
            return created;
        }

        @Override
        void show(PrintWriter out, JsonNode volume) {
            out.println(volume.path("name").asText());
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "Lists the volumes, and which VMs have them, or what each of a store has written.")
    static final class Ls extends OfBoth {
        @Option(names = "--snapshots", description = "list their snapshots")
        private boolean snapshots;

        @Override
        JsonNode here(LocalStore local) throws IOException {
            StoreOrClusterAction.requireCluster(snapshots, "--snapshots");
            ArrayNode all = ApiClient.JSON.createArrayNode();
            for (String name : local.volumes().names()) {
                VolumeInfo info = local.volumes().info(name);
                all.add(ApiClient.JSON.<JsonNode>valueToTree(info));
            }
            return all;
        }

        @Override
        JsonNode ask(ApiClient client) {
            return snapshots ? client.tree(Volumes.SNAPSHOTS, null, "") : client.tree(Volumes.LIST, null, "");
        }

        @Override
        void show(PrintWriter out, JsonNode volumes) {
            // Those of a store have layers.
            if (volumes.path(0).has("layers")) {
                showStore(out, volumes);
            } else if (snapshots) {
                showSnapshots(out, volumes);
            } else {
                showCluster(out, volumes);
            }
        }

        private static void showSnapshots(PrintWriter out, JsonNode all) {
            TextTable table = new TextTable("NAME", "MADE", "SIZE", "NOTES");
            for (JsonNode each : all) {
                table.row(
                        each.path("name").asText(),
                        SnapshotCommand.time(each.path("made").asText()),
                        Units.bytes(each.path("sizeBytes").asLong()),
                        each.path("earlierVolume").asBoolean() ? "earlier volume" : "");
            }
            table.print(out);
        }

        private static void showCluster(PrintWriter out, JsonNode volumes) {
            TextTable table = new TextTable("NAME", "HOST", "SIZE", "VMS", "DURABILITY", "COPIES");
            for (JsonNode v : volumes) {
                StringJoiner vms = new StringJoiner(", ").setEmptyValue("-");
                v.path("vms").forEach(vm -> vms.add(vm.asText()));
                table.row(
                        v.path("name").asText(),
                        v.path("host").asText(),
                        Units.bytes(v.path("sizeBytes").asLong()),
                        vms.toString(),
                        v.path("durability").asText("-"),
                        v.at("/copies/state").asText("-"));
            }
            table.print(out);
        }

        private static void showStore(PrintWriter out, JsonNode volumes) {
            TextTable table = new TextTable("NAME", "SIZE", "IMAGE", "LAYERS", "OWN CHUNKS", "WRITTEN");
            for (JsonNode v : volumes) {
                String image = v.path("image").asText();
                table.row(
                        v.path("name").asText(),
                        Units.bytes(v.path("sizeBytes").asLong()),
                        image.isEmpty() ? "-" : image,
                        v.path("layers").asText(),
                        Units.bytes(v.path("ownBytes").asLong()),
                        Units.bytes(v.path("deltaBytes").asLong()));
            }
            table.print(out);
        }
    }

    @Command(name = "inspect", mixinStandardHelpOptions = true, description = "Shows volumes as JSON.")
    static final class Inspect extends OfBoth {
        @Parameters(arity = "1..*", paramLabel = "NAME", description = "the volumes")
        private List<String> names;

        @Override
        JsonNode here(LocalStore local) throws IOException {
            return ApiClient.JSON.valueToTree(
                    forEachName(names, name -> local.volumes().info(name)));
        }

        @Override
        JsonNode ask(ApiClient client) {
            return ApiClient.JSON
                    .createArrayNode()
                    .addAll(forEachName(names, name -> client.tree(Volumes.GET, null, "", name)));
        }

        @Override
        void show(PrintWriter out, JsonNode volumes) {
            out.println(volumes.toPrettyString());
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description =
                    "Removes volumes that no VM has; of a store, 'image gc' gives back the space of what only they had.")
    static final class Remove extends OfBoth {
        @Parameters(
                arity = "1..*",
                paramLabel = "NAME",
                description = "the volumes, or snapshots of them (VOLUME@NAME)")
        private List<String> names;

        @Override
        JsonNode here(LocalStore local) throws IOException {
            return ApiClient.JSON.valueToTree(forEachName(names, name -> {
                local.volumes().remove(name);
                return new Named(name);
            }));
        }

        @Override
        JsonNode ask(ApiClient client) {
            return ApiClient.JSON.valueToTree(forEachName(names, name -> {
                client.ask(Volumes.REMOVE, null, name);
                return new Named(name);
            }));
        }

        @Override
        void show(PrintWriter out, JsonNode volumes) {
            volumes.forEach(volume -> out.println(volume.path("name").asText()));
        }
    }
}
