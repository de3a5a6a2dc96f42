package dev.stardust.vm.boot;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * The boot options that the user gave when importing an image.
 *
 * @param mode whether the image should be bootable
 * @param kernel the name of one of the cluster's kernels, or null
 * @param root the value of the kernel option {@code root=}, or null to detect it
 * @param rootType the root file system's type, or null to detect it
 * @param init {@code agent} or the path of the init program, or null to detect it
 * @param args extra kernel command line options, or null to use the detected ones
 * @param command the default command; may be empty
 */
public record BootRequest(
        Mode mode, String kernel, String root, String rootType, String init, String args, List<String> command) {
    /** Detects everything from the image. */
    public static final BootRequest AUTO = new BootRequest(Mode.AUTO, null, null, null, null, null, List.of());

    private static final int MAX_WORDS = 64;
    private static final int MAX_COMMAND = 8192;
    private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,40}");
    private static final Pattern ROOT =
            Pattern.compile("/dev/[a-z0-9]{1,20}|(UUID|PARTUUID|LABEL|PARTLABEL)=[A-Za-z0-9._-]{1,80}");
    private static final Pattern TYPE = Pattern.compile("[a-z0-9]{1,16}");
    private static final Pattern INIT = Pattern.compile("agent|/[A-Za-z0-9_./-]{1,200}");
    private static final Pattern ARGS = Pattern.compile("[ !#-~]{0,512}");
    private static final Pattern TEXT = Pattern.compile("[^\\x00]{1,4096}");

    /** Whether an image should be bootable. */
    public enum Mode {
        /** Bootable if it has its own kernel, is a container image, or the request names a kernel. */
        AUTO,
        /** A data disk. */
        NONE,
        /** Bootable, with the default kernel if it has none of its own. */
        WANTED
    }

    public BootRequest {
        command = List.copyOf(command);
    }

    /**
     * Parses a request's JSON. Missing fields are as in {@link #AUTO}.
     *
     * @throws ClusterException USAGE, naming the invalid field
     */
    public static BootRequest of(JsonNode json) {
        List<String> command = new ArrayList<>();
        require(json.path("command").toString().length() <= MAX_COMMAND, "command");
        for (JsonNode word : json.path("command")) {
            require(
                    command.size() < MAX_WORDS
                            && word.isTextual()
                            && TEXT.matcher(word.asText()).matches(),
                    "command");
            command.add(word.asText());
        }
        return new BootRequest(
                mode(json.path("mode").asText("auto")),
                text(json, "kernel", NAME),
                text(json, "root", ROOT),
                text(json, "rootType", TYPE),
                text(json, "init", INIT),
                text(json, "args", ARGS),
                command);
    }

    private static Mode mode(String text) {
        return switch (text) {
            case "auto" -> Mode.AUTO;
            case "none" -> Mode.NONE;
            case "wanted" -> Mode.WANTED;
            default ->
                throw new ClusterException(ErrorCode.USAGE, "the boot mode must be auto, none or wanted, not " + text);
        };
    }

    private static String text(JsonNode json, String field, Pattern form) {
        JsonNode value = json.path(field);
        if (value.isMissingNode() || value.isNull()) {
            return null;
        }
        require(value.isTextual() && form.matcher(value.asText()).matches(), field);
        return value.asText();
    }

    private static void require(boolean ok, String field) {
        if (!ok) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid boot setting '" + field
                            + "': a kernel name uses a-z, 0-9 and -; root looks like /dev/vda1, UUID=... or PARTUUID=...;"
                            + " init is 'agent' or an absolute path");
        }
    }
}
