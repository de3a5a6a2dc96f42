package dev.stardust.ops.cluster.ingress;

import java.util.Optional;
import java.util.stream.Stream;
import org.xbill.DNS.AAAARecord;
import org.xbill.DNS.Lookup;
import org.xbill.DNS.TextParseException;
import org.xbill.DNS.Type;

/** Finds AAAA records. The JDK's resolver omits them on a host without IPv6. */
final class Ipv6Records {
    private Ipv6Records() {}

    /** Returns an address of the name; empty also if the name server fails. Blocks. */
    static Optional<String> lookUp(String name) {
        try {
            Lookup lookup = new Lookup(name + ".", Type.AAAA);
            lookup.setCache(null);
            lookup.setHostsFileParser(null);
            return Stream.ofNullable(lookup.run())
                    .flatMap(Stream::of)
                    .filter(AAAARecord.class::isInstance)
                    .map(found -> found.rdataToString())
                    .findFirst();
        } catch (TextParseException e) {
            return Optional.empty();
        }
    }
}
