package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.ErrorDetail;

/** Definitions that all operations of the HTTP API share: the JSON mapper, jobs and the dry-run parameter. */
public final class Api {
    /**
     * Converts the API's records to and from JSON. A missing field is null, and unknown fields from newer versions are
     * ignored.
     */
    public static final ObjectMapper JSON = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL);

    public static final Operation<Void, JobState> JOB = Operation.get(
                    "/jobs/{job}",
                    JobState.class,
                    "Return the state, progress and result of a job. With ?waitMs=N, wait up to 30 s for it to finish.")
            .withParameter("waitMs", long.class)
            .forViewers();

    public static final Operation<Void, JobState> CANCEL_JOB = Operation.post(
                    "/jobs/{job}/cancel",
                    Void.class,
                    JobState.class,
                    "Ask a running snapshot, import or backup to stop. The job then fails, unless it finishes first.")
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();

    public static final Operation<Void, JobSummary[]> JOBS = Operation.get(
                    "/jobs",
                    JobSummary[].class,
                    "List the jobs of this node, oldest first. With ?running=true, omit finished jobs.")
            .withFlag("running")
            .forViewers();

    public static final Operation<Void, JsonNode> DESCRIPTION = Operation.get(
                    "/openapi.json", JsonNode.class, "Return the OpenAPI description of this API.")
            .forViewers();

    /** The query parameter that asks what a request would do, without doing it. */
    public static final String DRY_RUN = "dry-run";

    private Api() {}

    /**
     * The state of a long-running API job.
     *
     * @param state {@code running}, {@code done} or {@code failed}; missing in the response that starts the job
     * @param done the bytes processed so far
     * @param total the total bytes, or 0 while unknown
     * @param code the error code, or empty
     * @param message the error message, or empty
     * @param result the operation's response; a partial result while the job runs
     * @param detail the exact cause of some errors; else missing
     */
    public record JobState(
            String job,
            @OneOf({"running", "done", "failed"}) String state,
            Long done,
            Long total,
            String code,
            String message,
            @DescribedAs(Object.class) JsonNode result,
            ErrorDetail detail) {
        /** The state of a job without the exact cause of an error. */
        public JobState(String job, String state, Long done, Long total, String code, String message, JsonNode result) {
            this(job, state, done, total, code, message, result, null);
        }
    }

    /**
     * One row in the list of a node's jobs.
     *
     * @param request the method and path of the request that started the job
     * @param by the user name that the client sent, and the client's address
     * @param started in ISO 8601 format
     * @param finished missing while the job runs
     * @param code the error code; missing unless the job has failed
     * @param message the error message; missing unless the job has failed
     */
    public record JobSummary(
            String job,
            String request,
            String by,
            @OneOf({"running", "done", "failed"}) String state,
            String started,
            String finished,
            long done,
            long total,
            @DescribedAs(schema = "ErrorCode") String code,
            String message) {}
}
