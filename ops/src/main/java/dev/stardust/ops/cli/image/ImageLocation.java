package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.offline.ImageRecord;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.NameLoop;
import dev.stardust.ops.cli.support.StoreOption;
import dev.stardust.ops.resource.Images;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/**
 * Selects the cluster's images or, with {@code --store}, those of a local chunk store. Unlike {@link StoreOption}, it
 * ignores {@code $STARDUST_STORE}.
 */
final class ImageLocation {
    @Option(
            names = "--store",
            paramLabel = "DIR",
            description = "Use the local chunk store in this directory instead of the cluster. No node is needed.")
    private Path store;

    boolean isStore() {
        return store != null;
    }

    /** Describes an image of the local store with the same JSON fields that a node returns. */
    JsonNode inspectInStore(String name) throws IOException {
        try (LocalStore local = StoreOption.openExisting(store)) {
            ImageRecord image = local.image(name);
            ObjectNode told = ApiClient.JSON.valueToTree(image);
            if (told.remove("origin") instanceof ObjectNode origin) {
                told.setAll(origin);
            }
            local.images().stream()
                    .filter(other -> other.manifest().equals(image.manifest())
                            && !other.name().equals(name))
                    .map(ImageRecord::name)
                    .forEach(told.putArray("sharing")::add);
            local.volumes().byImage().getOrDefault(image.manifest(), List.of()).forEach(told.putArray("volumes")::add);
            return told;
        }
    }

    /** Lists the disk images that nothing uses. File trees are excluded, because they would always count as unused. */
    JsonNode unused(Supplier<ApiClient> node) throws IOException {
        if (!isStore()) {
            return node.get().tree(Images.LIST, null, "unused=true");
        }
        try (LocalStore local = StoreOption.openExisting(store)) {
            Set<String> used = local.volumes().byImage().keySet();
            return ApiClient.JSON.valueToTree(local.images().stream()
                    .filter(image -> image.kind().equals(ImageRecord.DISK) && !used.contains(image.manifest()))
                    .toList());
        }
    }

    /** Removes images that were unused, reports each, and returns the exit code. */
    int remove(CommandSpec command, Supplier<ApiClient> node, List<String> names) throws IOException {
        if (!isStore()) {
            ApiClient client = node.get();
            return NameLoop.print(
                    command,
                    names,
                    name -> "removed "
                            + client.askWith("unused=true", Images.REMOVE, null, name)
                                    .name());
        }
        try (LocalStore local = StoreOption.openExisting(store)) {
            return NameLoop.print(command, names, name -> {
                local.remove(name);
                return "removed " + name;
            });
        }
    }
}
