package dev.stardust.vm.spec;

import com.cronutils.model.CronType;
import com.cronutils.model.definition.CronDefinitionBuilder;
import com.cronutils.model.time.ExecutionTime;
import com.cronutils.parser.CronParser;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.zone.ZoneRulesException;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * When a job runs.
 *
 * @param cron the five fields of a crontab line
 * @param timeZone the zone in which they apply, such as Europe/Berlin
 */
public record JobSchedule(String cron, String timeZone) {
    private static final Pattern CRON = Pattern.compile("[\\x20-\\x7e]{1,200}");
    private static final Pattern ZONE = Pattern.compile("[A-Za-z0-9/_+-]{1,60}");
    private static final String RULE =
            "the five fields of a crontab line, like '*/15 * * * *', or @hourly, @daily, @weekly or @monthly";
    private static final Map<String, String> NICKNAMES =
            Map.of("@hourly", "0 * * * *", "@daily", "0 0 * * *", "@weekly", "0 0 * * 0", "@monthly", "0 0 1 * *");

    /** Reads {@code schedule} and {@code timeZone}. Returns null if the VM has no schedule. Errors are recorded in the reader. */
    static JobSchedule read(FieldReader vm) {
        String cron = vm.text("schedule", null, CRON, RULE);
        String zone = vm.text("timeZone", "UTC", ZONE, "a time zone like Europe/Berlin");
        if (cron == null) {
            if (vm.has("timeZone") && !vm.has("schedule")) {
                vm.error("timeZone", "applies only to 'schedule': add a schedule, or remove 'timeZone'");
            }
            return null;
        }
        JobSchedule schedule = new JobSchedule(NICKNAMES.getOrDefault(cron, cron), zone);
        try {
            if (schedule.nextAfter(Instant.EPOCH).isEmpty()) {
                vm.error("schedule", "'" + cron + "' names no day that exists");
            }
        } catch (ZoneRulesException e) {
            vm.error("timeZone", "there is no time zone " + zone + ": use a name like Europe/Berlin");
        } catch (IllegalArgumentException | DateTimeException e) {
            vm.error("schedule", "expected " + RULE + ", got '" + cron + "'");
        }
        return schedule;
    }

    /** Returns the first time after the given one at which the job is due. */
    public Optional<Instant> nextAfter(Instant time) {
        return ExecutionTime.forCron(
                        new CronParser(CronDefinitionBuilder.instanceDefinitionFor(CronType.UNIX)).parse(cron))
                .nextExecution(time.atZone(ZoneId.of(timeZone)))
                .map(ZonedDateTime::toInstant);
    }
}
