package dev.stardust.chunk.format;

import java.io.IOException;
import java.io.OutputStream;

/** The content of a regular file in an imported file tree, independent of where the bytes are stored. */
interface Content {
    Content NONE = new Content() {
        @Override
        public long sizeBytes() {
            return 0;
        }

        @Override
        public void copyTo(OutputStream to) {
            // The file is empty.
        }
    };

    long sizeBytes();

    /** Writes the whole content. May be called repeatedly. */
    void copyTo(OutputStream to) throws IOException;
}
