package dev.stardust.vm.boot;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads files from an ext2, ext3 or ext4 file system in a disk image with debugfs, without mounting it. Files are
 * addressed by inode number, so names from an untrusted image never reach a debugfs command.
 */
final class ExtVolume extends VolumeFiles {
    private static final int ROOT = 2;
    private static final String MOST_CPU_S = "--cpu=60";
    private static final int MAX_LISTING_BYTES = 8 << 20;
    private static final int TYPE = 0170000;
    private static final int DIRECTORY = 0040000;
    private static final int FILE = 0100000;
    private static final int LINK = 0120000;

    /** {@code ls -p}: inode, mode, owner, group, name, size. */
    private static final Pattern ENTRY =
            Pattern.compile("/([0-9]{1,10})/([0-7]{1,6})/[0-9]+/[0-9]+/([^/]+)/([0-9]{0,18})/");

    private static final Pattern TARGET = Pattern.compile("(?m)^Fast link dest: \"([^\"\n]*)\"$");

    private final Path disk;
    private final long startByte;

    /**
     * Opens the file system at that offset in an image.
     *
     * @param disk a path without question marks, which debugfs treats as the start of options
     */
    ExtVolume(Path disk, long startByte) {
        this.disk = disk;
        this.startByte = startByte;
    }

    /** Links are not followed. */
    @Override
    List<Entry> list(String path) throws IOException {
        if (path.isEmpty()) {
            return list(ROOT);
        }
        Optional<Entry> directory = find(path);
        return directory.isPresent() && directory.get().isDirectory() ? list(inode(directory.get())) : List.of();
    }

    private static long inode(Entry entry) {
        return Long.parseLong(entry.at());
    }

    /** Links are not followed. */
    @Override
    Optional<Entry> find(String path) throws IOException {
        List<Entry> here = list(ROOT);
        Optional<Entry> found = Optional.empty();
        for (String name : path.split("/")) {
            found = here.stream().filter(e -> e.name().equals(name)).findFirst();
            if (found.isEmpty()) {
                return found;
            }
            here = found.get().isDirectory() ? list(inode(found.get())) : List.of();
        }
        return found;
    }

    private List<Entry> list(long directory) throws IOException {
        List<Entry> entries = new ArrayList<>();
        String listing = new String(ask("ls -p <" + directory + ">", MAX_LISTING_BYTES), StandardCharsets.UTF_8);
        listing.lines().forEach(line -> {
            Matcher m = ENTRY.matcher(line);
            if (m.matches() && !m.group(1).equals("0")) {
                entries.add(new Entry(
                        m.group(1),
                        kind(Integer.parseInt(m.group(2), 8)),
                        m.group(3),
                        m.group(4).isEmpty() ? 0 : Long.parseLong(m.group(4))));
            }
        });
        return entries;
    }

    private static Kind kind(int mode) {
        return switch (mode & TYPE) {
            case DIRECTORY -> Kind.DIRECTORY;
            case FILE -> Kind.FILE;
            case LINK -> Kind.LINK;
            default -> Kind.OTHER;
        };
    }

    /** Returns empty for a long target, which is not stored in the inode. */
    @Override
    Optional<String> target(Entry link) throws IOException {
        String stat = new String(ask("stat <" + link.at() + ">", 1 << 16), StandardCharsets.UTF_8);
        Matcher m = TARGET.matcher(stat);
        return m.find() ? Optional.of(m.group(1)) : Optional.empty();
    }

    @Override
    void read(Entry file, Tool.Output output) throws IOException {
        ask("cat <" + file.at() + ">", output);
    }

    private byte[] ask(String request, int maxBytes) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ask(request, in -> copy(in, out, maxBytes));
        return out.toByteArray();
    }

    /** Skips the bitmaps (-c), and limits the CPU time in case a damaged file system makes debugfs loop. */
    private void ask(String request, Tool.Output output) throws IOException {
        Tool.read(
                "e2fsprogs",
                "to inspect a disk image",
                List.of(
                        "prlimit",
                        MOST_CPU_S,
                        Tool.ofSystem("debugfs"),
                        "-c",
                        "-R",
                        request,
                        disk + "?offset=" + startByte),
                new ToolSandbox().read(disk),
                output);
    }
}
