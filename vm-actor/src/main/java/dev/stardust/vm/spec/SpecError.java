package dev.stardust.vm.spec;

/**
 * One validation error in a deployment file, with its position.
 *
 * @param line starts at 1; 0 if unknown
 * @param column starts at 1; 0 if unknown
 * @param path the field, for example {@code vms[0].memory}; empty for the whole document
 */
public record SpecError(String file, int line, int column, String path, String message) {
    @Override
    public String toString() {
        String place = line > 0 ? file + ":" + line + ":" + column : file;
        return place + ": " + (path.isEmpty() ? "" : path + ": ") + message;
    }
}
