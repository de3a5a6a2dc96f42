package dev.stardust.cluster.json;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;

/** The shared JSON mappers. Stored formats depend on their settings, so no caller may configure them. */
public final class JsonMappers {
    /** Has Jackson's defaults: it rejects unknown fields, and writes null fields. */
    public static final ObjectMapper STRICT = new ObjectMapper();

    /** Ignores unknown fields, which a newer version may have written. */
    public static final ObjectMapper LENIENT =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

    /** Ignores unknown fields, and omits null fields. */
    public static final ObjectMapper COMPACT = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL);

    private JsonMappers() {}
}
