package dev.stardust.ops.cli.run;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.guest.CommandOptions;
import dev.stardust.ops.cli.vm.VolumeMountOption;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Options of {@code run} for a VM that boots an image to run one command, like a container. */
final class ImageOptions {
    private static final String MEMORY = "256MiB";
    private static final int MAX_IMAGE_IN_NAME = 30;
    private static final int NAME_LETTERS = 6;
    private static final String LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789";

    @Mixin
    private CommandOptions command;

    @Mixin
    private GuestOptions guest;

    @Option(
            names = {"-d", "--detach"},
            description = "Run in the background and print the VM's name.")
    private boolean detached;

    @Option(names = "--rm", description = "Remove the VM when its command exits, even if this client has disconnected.")
    private boolean remove;

    @Option(
            names = "--secret",
            paramLabel = "NAME[=FILE]",
            description =
                    "Make the cluster's secret NAME, or a file on the VM's host, available to the command as /run/secrets/NAME. Repeatable.")
    private List<String> secrets = List.of();

    @Option(
            names = {"-v", "--volume"},
            paramLabel = "NAME|DIR:/path[:ro]",
            description = {
                "Mount a volume (NAME) or a directory or file of this host (/srv/data, ./data) at /path. Repeatable. Only one VM at a time can write to a path of the host, unless the mount has :nolock.",
                "A volume is created if it does not exist, and outlives the VM. Append :ro for read-only"
                        + " access, :replicated to copy flushed writes to other hosts, :dedup to deduplicate writes,"
                        + " or :size=2GiB to set the size"
                        + " of a new volume (default: 10GiB).",
                "A host directory is shared live: host and guest see each other's writes immediately."
            })
    private List<String> volumes = List.of();

    CommandOptions command() {
        return command;
    }

    boolean detached() {
        return detached;
    }

    boolean removed() {
        return remove;
    }

    /** Returns the path on the VM's host or the name in the cluster of each secret, by name. */
    Map<String, String> secrets() {
        Map<String, String> files = new LinkedHashMap<>();
        secrets.forEach(secret -> addSecret(secret, files));
        return files;
    }

    /** Rejects these options when no image is run. */
    void requireNone() {
        requireNoneBut(secrets.isEmpty() && volumes.isEmpty());
    }

    /**
     * Rejects all of these options except {@code -d}, which applies to any VM. With {@code mounts}, {@code
     * --secret} and {@code -v} are allowed too.
     */
    void requireNoneBut(boolean mounts) {
        if (command.given() || guest.given() || remove || !mounts) {
            throw new CliException(
                    CliException.USAGE,
                    "-i, -t, -e, -w, -u, --rm" + (mounts ? "" : ", --secret, -v")
                            + " and the guest options (such as --entrypoint, --hostname and --disk-size) apply only when"
                            + " you run an IMAGE, as in 'stardust run IMAGE COMMAND'");
        }
    }

    /** Adds these options to an API request. */
    void addTo(Map<String, Object> vm, String image, List<String> words) {
        vm.put("image", image);
        vm.putIfAbsent("memory", MEMORY);
        guest.addTo(vm, words);
        if (remove) {
            vm.put("remove", true);
        }
        if (!volumes.isEmpty()) {
            vm.put("volumes", mounts());
        }
        command.addTo(vm);
        if (command.terminal()) {
            vm.put("tty", true);
        }
        if (!secrets.isEmpty()) {
            vm.put("secrets", secrets());
        }
    }

    /** Returns the values of {@code -v} as entries of {@code volumes}. */
    List<Map<String, Object>> mounts() {
        return volumes.stream().map(VolumeMountOption::parse).toList();
    }

    private static void addSecret(String text, Map<String, String> into) {
        int equals = text.indexOf('=');
        if (equals < 0 && !text.isEmpty() && !text.contains("/")) {
            into.put(text, text);
            return;
        }
        if (equals < 1 || equals == text.length() - 1) {
            throw new CliException(CliException.USAGE, "--secret must be NAME or NAME=FILE, not '" + text + "'");
        }
        into.put(
                text.substring(0, equals),
                CliContext.current()
                        .path(text.substring(equals + 1))
                        .toAbsolutePath()
                        .normalize()
                        .toString());
    }

    /** Generates a VM name from the image name and a random suffix. */
    static String nameFor(String image) {
        SplittableRandom random = new SplittableRandom(); // SecureRandom takes 10 ms to initialize.
        StringBuilder name = new StringBuilder(image.substring(0, Math.min(image.length(), MAX_IMAGE_IN_NAME)));
        name.append('-');
        for (int i = 0; i < NAME_LETTERS; i++) {
            name.append(LETTERS.charAt(random.nextInt(LETTERS.length())));
        }
        return name.toString();
    }
}
