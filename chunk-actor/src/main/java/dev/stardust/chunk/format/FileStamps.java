package dev.stardust.chunk.format;

import java.io.IOException;
import java.util.SortedMap;
import java.util.TreeMap;

/** Lists the fingerprints of a tree's files by path, within the limits of {@link ExtFiles#stamps}. */
final class FileStamps {
    private final SortedMap<String, ExtFiles.Stamp> byPath = new TreeMap<>();
    private long pathCharacters;

    private FileStamps() {}

    static SortedMap<String, ExtFiles.Stamp> of(FileNode root) throws IOException {
        FileStamps stamps = new FileStamps();
        new MergedTree(root).walk(stamps::add);
        return stamps.byPath;
    }

    private void add(String relative, FileNode node) throws BadArchiveException {
        if (relative.isEmpty()) {
            return;
        }
        String path = "/" + relative + (node.isDirectory() ? "/" : "");
        pathCharacters += path.length();
        if (pathCharacters > ExtFiles.MOST_PATH_CHARACTERS) {
            throw new BadArchiveException("the file system's paths exceed the limit of " + ExtFiles.MOST_PATH_CHARACTERS
                    + " characters in total");
        }
        if (byPath.size() == ExtFiles.MOST_STAMPS) {
            throw new BadArchiveException("the file system has more than " + ExtFiles.MOST_STAMPS + " files");
        }
        String mark = node.isDirectory() ? node.mode() + " " + node.uid() + " " + node.gid() : node.version();
        byPath.put(
                path,
                new ExtFiles.Stamp(Math.max(node.content().sizeBytes(), FileNames.bytes(node.target()).length), mark));
    }
}
