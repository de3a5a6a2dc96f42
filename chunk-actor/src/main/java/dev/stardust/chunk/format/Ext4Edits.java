package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Sets the metadata that mke2fs does not copy into a new image. Uses debugfs, which lets any user set any value. */
final class Ext4Edits {
    /** ext4 extends its signed 32-bit times by two bits, which reach the year 2446. */
    private static final long LATEST_S = Integer.MAX_VALUE + (3L << 32);

    /** debugfs would read the rest of a line of 8 KiB as another request. */
    private static final int MAX_NAME_BYTES = 6000;

    private final StringBuilder script = new StringBuilder();

    /** Whether mke2fs may change the time: version 1.47.0 copies only its lowest 32 bits. */
    static boolean isWide(long seconds) {
        return seconds != (int) seconds;
    }

    /** Sets a modification time. Like Linux, it clamps a time that ext4 cannot store. */
    void setTime(String path, long seconds) throws BadArchiveException {
        script.append("set_inode_field ")
                .append(quoted(path))
                .append(" mtime @")
                .append(Math.max(Integer.MIN_VALUE, Math.min(LATEST_S, seconds)))
                .append('\n');
    }

    /** @param values a directory for temporary files, which the sandbox of {@link #apply} must be able to read */
    void setXattrs(String path, Map<String, byte[]> xattrs, Path values) throws IOException {
        for (Map.Entry<String, byte[]> xattr : xattrs.entrySet()) {
            if ((path + xattr.getKey()).matches("(?s).*[\"\\p{Cntrl}].*")) {
                throw new BadArchiveException("cannot set an extended attribute of '" + path
                        + "': debugfs does not accept quotes or control characters in names");
            }
            Path value = Files.createTempFile(values, "v", "");
            Files.write(value, xattr.getValue());
            script.append("ea_set -f \"")
                    .append(value)
                    .append("\" \"")
                    .append(path)
                    .append("\" \"");
            script.append(xattr.getKey()).append("\"\n");
        }
    }

    void setRoot(long uid, long gid, int mode) {
        script.append("set_inode_field / uid " + uid + "\nset_inode_field / gid " + gid + "\nset_inode_field / mode "
                + mode + "\n");
    }

    private static String quoted(String path) throws BadArchiveException {
        String quoted = '"' + path.replace("\"", "\"\"") + '"';
        if (path.matches("(?s).*[\\r\\n\\x00].*") || FileNames.bytes(quoted).length > MAX_NAME_BYTES) {
            throw new BadArchiveException(
                    "cannot set a time after 2038 or before 1902 on '" + path.replaceAll("\\p{Cntrl}", "?")
                            + "': its path is too long or has a line break. Rename the file, or change its time");
        }
        return quoted;
    }

    /** debugfs always exits with 0, so failures are read from its output. */
    void apply(Path image, ToolSandbox sandbox) throws IOException {
        if (script.length() == 0) {
            return;
        }
        String output = Tool.run(
                Ext4.PACKAGE,
                "to set the times and extended attributes of files",
                List.of(Tool.ofSystem("debugfs"), "-w", "-f", "-", image.toString()),
                sandbox.write(image),
                stdin -> stdin.write(FileNames.bytes(script.toString())),
                () -> {});
        String wrong =
                output.lines().filter(line -> !line.startsWith("debugfs")).collect(Collectors.joining("; "));
        if (!wrong.isEmpty()) {
            throw new IOException("debugfs could not set extended attributes or times: " + wrong);
        }
    }
}
