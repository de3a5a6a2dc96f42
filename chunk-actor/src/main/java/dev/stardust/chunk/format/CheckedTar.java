package dev.stardust.chunk.format;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.Charset;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/**
 * A tar reader that reports truncated and damaged archives. The library's own ignores header checksums, and takes a missing or blank
 * header for the end of the archive.
 */
public final class CheckedTar extends TarArchiveInputStream {
    private final InputStream source;
    private boolean endMarkerOptional;
    private boolean ended;

    public CheckedTar(InputStream source, Charset names) {
        super(source, names.name());
        this.source = source;
    }

    /** Accepts an archive that ends between two entries, for callers that have other proof that it is complete. */
    void allowMissingEndMarker() {
        endMarkerOptional = true;
    }

    @Override
    public TarArchiveEntry getNextEntry() throws IOException {
        TarArchiveEntry entry = super.getNextEntry();
        if (entry != null && !entry.isCheckSumOK()) {
            throw new IOException("a tar header has a wrong checksum");
        }
        return entry;
    }

    @Override
    protected byte[] readRecord() throws IOException {
        long before = getBytesRead();
        byte[] record = super.readRecord();
        if (ended) {
            if (!isEOFRecord(record)) {
                throw new IOException("a tar header is blank, but more data follows");
            }
        } else if (record == null && (!endMarkerOptional || getBytesRead() > before)) {
            throw new IOException("the tar is truncated (cut short): its end marker is missing");
        }
        ended |= isEOFRecord(record);
        return record;
    }

    /** Reads the remaining entries and the rest of the source: a compressed stream has its checksum at the very end. */
    public void verifyRest() throws IOException {
        while (getNextEntry() != null) {
            transferTo(OutputStream.nullOutputStream());
        }
        source.transferTo(OutputStream.nullOutputStream());
    }
}
