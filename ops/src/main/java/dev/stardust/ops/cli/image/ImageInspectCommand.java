package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.hypervisor.boot.BootCatalog;
import dev.stardust.hypervisor.boot.BootException;
import dev.stardust.hypervisor.boot.IsoBootConfig;
import dev.stardust.hypervisor.boot.IsoImage;
import dev.stardust.hypervisor.boot.KernelKind;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Images;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "inspect",
        mixinStandardHelpOptions = true,
        description = {
            "Show details of an image, an ISO file or a kernel file.",
            "For an image, this shows how it boots, where it came from and what uses it. For an ISO"
                    + " file, it shows the boot entries and boot menus. For a kernel file, it shows the supported"
                    + " boot protocols. Files are inspected without a node."
        },
        footer = {"stardust image inspect debian-12", "stardust image inspect ./alpine.iso"})
final class ImageInspectCommand implements Callable<Integer> {
    @Mixin
    private OutputOptions output;

    @Mixin
    private NodeOptions node;

    @Mixin
    private ImageLocation place;

    @Parameters(paramLabel = "FILE|IMAGE", description = "Name of an image, or path of a local ISO or kernel file.")
    private Path file;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (place.isStore() || (!Files.exists(file) && file.toString().matches("[a-z0-9-]{1,40}"))) {
            inspectImage(file.toString());
            return 0;
        }
        if (!Files.isReadable(file)) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
        try {
            List<String> kinds = KernelKind.of(file);
            if (kinds.isEmpty()) {
                inspectIso();
            } else {
                inspectKernel(kinds);
            }
            return 0;
        } catch (BootException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    private void inspectImage(String name) throws IOException {
        JsonNode image =
                place.isStore() ? place.inspectInStore(name) : node.client().tree(Images.INSPECT, null, "", name);
        output.print(spec.commandLine().getOut(), image, out -> {
            out.printf(
                    "%s: %s, manifest %s%s%n",
                    name,
                    Sizes.format(image.path("sizeBytes").asLong()),
                    image.path("manifest").asText(),
                    image.path("sha256").asText().replaceFirst("^(?=.)", ", sha256 "));
            BootText.row(out, "made of", Printable.of(image.path("source").asText("")));
            BootText.row(out, "made", image.path("made").asText(""));
            BootText.row(out, "also named", words(image.path("sharing")));
            BootText.row(out, "VMs", words(image.path("vms")));
            BootText.row(out, "bases", words(image.path("bases")));
            BootText.row(out, "volumes", words(image.path("volumes")));
            if (!place.isStore()) {
                BootText.show(out, image.path("boot"));
            }
        });
    }

    private static String words(JsonNode names) {
        return names.valueStream().map(JsonNode::asText).collect(Collectors.joining(", "));
    }

    private void inspectKernel(List<String> kinds) {
        ObjectNode all = ApiClient.JSON.createObjectNode().put("file", file.toString());
        kinds.forEach(all.putArray("kinds")::add);
        output.print(spec.commandLine().getOut(), all, out -> out.println(file + ": " + String.join("; ", kinds)));
    }

    private void inspectIso() throws IOException {
        try (IsoImage iso = IsoImage.open(file)) {
            ObjectNode all = describe(iso);
            output.print(spec.commandLine().getOut(), all, out -> show(out, all));
        }
    }

    private ObjectNode describe(IsoImage iso) throws IOException {
        ObjectNode all = ApiClient.JSON.createObjectNode();
        all.put("file", file.toString());
        all.put("volumeId", iso.volumeId());
        all.put("sizeBytes", Files.size(file));
        ArrayNode entries = all.putArray("bootEntries");
        Optional<BootCatalog> stateCache = BootCatalog.read(iso);
        stateCache.map(BootCatalog::entries).orElse(List.of()).forEach(entry -> entries.addObject()
                .put("bootable", entry.bootable())
                .put("media", entry.media().toString())
                .put("platform", entry.platform().toString())
                .put("loadSegment", entry.loadSegment())
                .put("systemType", entry.systemType())
                .put("sectors", entry.sectors())
                .put("lba", entry.lba()));
        ArrayNode configurations = all.putArray("configurations");
        IsoBootConfig.findAll(iso).forEach(config -> describe(config, configurations.addObject()));
        return all;
    }

    private static void describe(IsoBootConfig config, ObjectNode into) {
        into.put("file", config.file());
        ArrayNode entries = into.putArray("entries");
        for (IsoBootConfig.Entry entry : config.entries()) {
            ObjectNode one = entries.addObject()
                    .put("number", entries.size()) // 1-based: includes the entry just added
                    .put("title", entry.title())
                    .put("id", entry.id())
                    .put("default", entry.isDefault())
                    .put("kernel", entry.kernel());
            entry.initrds().forEach(one.putArray("initrds")::add);
            one.put("commandLine", entry.commandLine());
        }
    }

    private static void show(PrintWriter out, JsonNode all) {
        out.printf(
                "%s: ISO 9660, volume \"%s\", %s%n",
                all.path("file").asText(),
                all.path("volumeId").asText(),
                Sizes.format(all.path("sizeBytes").asLong()));
        TextTable entries =
                new TextTable("ENTRY", "BOOTABLE", "MEDIA", "PLATFORM", "SEGMENT", "TYPE", "SECTORS", "LBA");
        int number = 0;
        for (JsonNode entry : all.path("bootEntries")) {
            entries.row(
                    ++number,
                    entry.path("bootable").asBoolean() ? "yes" : "no",
                    entry.path("media").asText(),
                    entry.path("platform").asText(),
                    String.format("0x%x", entry.path("loadSegment").asInt()),
                    String.format("0x%02x", entry.path("systemType").asInt()),
                    entry.path("sectors").asInt(),
                    entry.path("lba").asLong());
        }
        out.println();
        if (number == 0) {
            out.println("It has no boot catalog.");
        } else {
            entries.print(out);
        }
        all.path("configurations").forEach(config -> showConfiguration(out, config));
    }

    private static void showConfiguration(PrintWriter out, JsonNode config) {
        out.println();
        out.println(Printable.of(config.path("file").asText()) + ":");
        if (config.path("entries").isEmpty()) {
            out.println("This boot menu has no Linux entries.");
            return;
        }
        TextTable table = new TextTable("", "TITLE", "KERNEL", "INITRD", "COMMAND LINE");
        for (JsonNode entry : config.path("entries")) {
            table.row(
                    entry.path("number").asText() + (entry.path("default").asBoolean() ? "*" : ""),
                    Printable.of(entry.path("title").asText()),
                    Printable.of(entry.path("kernel").asText()),
                    Printable.of(entry.path("initrds")
                            .valueStream()
                            .map(JsonNode::asText)
                            .reduce((a, b) -> a + "," + b)
                            .orElse("")),
                    Printable.of(entry.path("commandLine").asText()));
        }
        table.print(out);
    }
}
