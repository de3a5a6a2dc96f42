package dev.stardust.ops.cli.image;

import dev.stardust.ops.apiclient.CliException;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Option;

/** Options that define how an imported image boots. The node validates the values. */
final class BootOptions {
    @Option(
            names = "--boot",
            description = "Make the image bootable, with its own kernel or else the default kernel. Without this"
                    + " option, only container images and disks that contain a kernel and an initrd are bootable.")
    private boolean boot;

    @Option(names = "--no-boot", description = "Import the image as a data disk that cannot be booted.")
    private boolean noBoot;

    @Option(
            names = "--kernel",
            paramLabel = "NAME",
            description = "Boot the image with this kernel from 'stardust kernel ls' (default: the image's own"
                    + " kernel, else the default kernel).")
    private String kernel;

    @Option(
            names = "--root",
            paramLabel = "DEV",
            description = "Set the root device, such as /dev/vda1, UUID=... or PARTUUID=... (default: detected).")
    private String root;

    @Option(
            names = "--root-type",
            paramLabel = "TYPE",
            description = "Set the type of the root file system (default: detected, else ext4).")
    private String rootType;

    @Option(
            names = "--flat",
            description = "Merge the layers of a container image into one ext4 file system. Same as --root-type ext4.")
    void flat(boolean flat) {
        if (flat) {
            rootType = "ext4";
        }
    }

    @Option(
            names = "--init",
            paramLabel = "PATH",
            description = "Set the init process: a path in the image, or 'agent' for the Stardust guest agent"
                    + " (default: /sbin/init if the image has it, else agent).")
    private String init;

    /** Whether any of them was given. */
    boolean isGiven() {
        return boot || noBoot || kernel != null || root != null || rootType != null || init != null;
    }

    /** Returns the options as the {@code boot} object of an API request. */
    Map<String, Object> json() {
        if (noBoot && (boot || kernel != null || root != null || rootType != null || init != null)) {
            throw new CliException(
                    CliException.USAGE,
                    "--no-boot cannot be combined with --boot, --flat, --kernel, --root, --root-type or --init");
        }
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("mode", noBoot ? "none" : boot ? "wanted" : "auto");
        put(json, "kernel", kernel);
        put(json, "root", root);
        put(json, "rootType", rootType);
        put(json, "init", init);
        return json;
    }

    private static void put(Map<String, Object> json, String field, String value) {
        if (value != null) {
            json.put(field, value);
        }
    }
}
