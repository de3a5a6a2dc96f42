package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.cli.support.Printable;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;

/** Formats an image's boot configuration. The strings come from the image, so control characters are removed. */
final class BootText {
    private BootText() {}

    /**
     * Returns a summary such as {@code debian-cloud, agent} or {@code own 6.1.0-18 + /sbin/init}, or a dash for a data
     * disk.
     */
    static String of(JsonNode boot) {
        if (!boot.isObject()) {
            return "-";
        }
        String init = text(boot, "init");
        JsonNode own = boot.path("own");
        return own.isObject() ? "own " + text(own, "version") + " + " + init : kernel(boot) + ", " + init;
    }

    /** Returns the kernel and init of a bootable image in words, to follow "boots with". */
    static String phrase(JsonNode boot) {
        JsonNode own = boot.path("own");
        String kernel = own.isObject()
                ? "its own kernel " + text(own, "version")
                : boot.hasNonNull("kernel") ? "kernel " + kernel(boot) : "the default kernel";
        String init = text(boot, "init");
        return kernel + " and " + (init.equals("agent") ? "the guest agent" : init) + " as init";
    }

    private static String kernel(JsonNode boot) {
        return boot.hasNonNull("kernel") ? text(boot, "kernel") : "default";
    }

    /** Prints the full boot configuration. */
    static void show(PrintWriter out, JsonNode boot) {
        if (!boot.isObject()) {
            out.println("boot        -  (data disk, not bootable)");
            return;
        }
        JsonNode own = boot.path("own");
        if (own.isObject()) {
            row(out, "kernel", "its own " + text(own, "version") + ", " + size(own.path("image")));
            row(out, "initrd", "its own, " + size(own.path("initrd")));
        } else {
            row(out, "kernel", boot.hasNonNull("kernel") ? kernel(boot) : "the cluster's default kernel");
        }
        row(out, "root", text(boot, "root") + " (" + text(boot, "rootType") + ")");
        row(out, "init", text(boot, "init"));
        row(out, "args", text(boot, "args"));
        JsonNode workload = boot.path("workload");
        if (workload.isObject()) {
            List<String> words = new ArrayList<>();
            workload.path("command").forEach(word -> words.add(Printable.of(word.asText())));
            row(out, "command", String.join(" ", words));
            workload.path("variables")
                    .properties()
                    .forEach(v -> row(
                            out,
                            "env",
                            Printable.of(v.getKey()) + "="
                                    + Printable.of(v.getValue().asText())));
            row(out, "workdir", text(workload, "folder"));
            row(out, "user", text(workload, "user"));
        }
    }

    private static String size(JsonNode file) {
        return Sizes.format(file.path("sizeBytes").asLong()) + ", sha256 "
                + file.path("sha256").asText();
    }

    static void row(PrintWriter out, String what, String value) {
        if (!value.isEmpty()) {
            out.printf("%-12s%s%n", what, value);
        }
    }

    private static String text(JsonNode json, String field) {
        return Printable.of(json.path(field).asText(""));
    }
}
