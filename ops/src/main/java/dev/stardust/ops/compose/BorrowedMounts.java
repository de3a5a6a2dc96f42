package dev.stardust.ops.compose;

import java.util.List;

/**
 * An item of {@code volumes_from}. It covers only the mounts in the file, because the images are not known when the file is translated.
 *
 * @param borrower the service that has the item
 * @param lender the name of the service that the item names
 */
record BorrowedMounts(Value item, Value borrower, String lender) {
    /** Refuses a {@code VOLUME} of the lender's image that the borrower would see as an empty directory. */
    void requireShared(List<String> declared) {
        for (String path : declared) {
            if (!borrower.get("volumes").map().containsKey(path)) {
                throw item.error("the image of " + lender + " declares the volume " + path
                        + ", which is shared only if the file names it: add '- " + path + "' to the volumes of "
                        + lender);
            }
        }
    }
}
