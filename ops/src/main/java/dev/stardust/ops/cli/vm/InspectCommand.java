package dev.stardust.ops.cli.vm;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "inspect",
        mixinStandardHelpOptions = true,
        description = "Show the configuration and status of a VM.",
        footer = {"stardust inspect web", "stardust inspect --format '{{.state}}' web"})
public final class InspectCommand extends ResultCommand<JsonNode> {
    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Override
    protected JsonNode fetch(ApiClient client) {
        CompletableFuture<JsonNode> storage =
                CompletableFuture.supplyAsync(() -> client.tree(Tiers.OF_VM, null, "", vm));
        ObjectNode answer = (ObjectNode) client.tree(Vms.GET, null, "", vm);
        if (answer.path("state").asText().equals("running")) {
            try {
                answer.set("devices", client.tree(Vms.DEVICES, null, "", vm));
            } catch (CliException e) {
                // The VM has just stopped or its host is unreachable. Show the cluster's record anyway.
                answer.put("devicesError", e.getMessage());
            }
        }
        try {
            answer.set("storage", storage.join());
        } catch (CompletionException e) {
            // The VM's host is down.
            answer.put("storageError", Causes.text(e));
        }
        return answer;
    }

    @Override
    protected void show(PrintWriter out, JsonNode answer) {
        for (var field : answer.properties()) {
            if (field.getKey().equals("devices") || field.getKey().equals("storage")) {
                continue;
            }
            out.printf(
                    "%-14s %s%n",
                    field.getKey(),
                    field.getKey().equals("cpu") ? cpu(field.getValue().asText()) : text(field.getValue()));
        }
        if (answer.has("storage")) {
            out.printf(
                    "%-14s %s%n",
                    "storage",
                    answer.path("storage").properties().stream()
                            .map(size -> size.getKey()
                                            .replace("chunkBytes", "chunks")
                                            .replace("Bytes", "") + "="
                                    + Sizes.format(size.getValue().asLong()))
                            .collect(Collectors.joining("  ")));
        }
        if (!answer.path("devices").isEmpty()) {
            devices(answer.path("devices")).print(out);
        }
    }

    /** Converts the API's enum constant to the spelling of {@code --cpu}. */
    private static String cpu(String name) {
        return name.toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Flattens lists and objects into one line. */
    private static String text(JsonNode value) {
        if (value.isValueNode()) {
            return value.asText();
        }
        return value.isArray()
                ? StreamSupport.stream(value.spliterator(), false)
                        .map(InspectCommand::text)
                        .collect(Collectors.joining("; "))
                : value.properties().stream()
                        .map(field -> field.getKey() + "=" + text(field.getValue()))
                        .collect(Collectors.joining(" "));
    }

    private static TextTable devices(JsonNode devices) {
        TextTable table = new TextTable("DEVICE", "FAULTS", "COUNTERS");
        for (JsonNode device : devices) {
            JsonNode metrics = device.path("metrics");
            String figures = Stream.of("gauges", "counters")
                    .flatMap(kind -> metrics.path(kind).properties().stream())
                    .filter(figure -> figure.getValue().asLong() != 0)
                    .map(figure -> figure.getKey() + "="
                            + (figure.getKey().endsWith("bytes")
                                    ? Sizes.format(figure.getValue().asLong())
                                    : figure.getValue().asText()))
                    .collect(Collectors.joining("  "));
            table.row(device.path("name").asText(), faults(device), figures);
        }
        return table;
    }

    private static String faults(JsonNode device) {
        long count = device.path("faults").asLong();
        return count == 0
                ? ""
                : count
                        + (device.path("stopped").asBoolean() ? " (stopped): " : ": ")
                        + device.path("lastFault").asText();
    }
}
