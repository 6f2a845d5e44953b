//! Tests that conditions follow the CEL language definition where the `cel` and `regex` crates
//! deviate from it.

use super::tests::{compile, evaluate};

#[test]
fn functions_have_the_values_of_the_language_definition() {
    for text in [
        "duration('1h30m') == duration('5400s') && duration('+1.5h') == duration('90m')",
        "duration('-1h30m').getMinutes() == -90 && duration('0') == duration('-0')",
        "duration('.5s') == duration('500ms') && duration('1.s') == duration('1000000us')",
        "duration('9007199254740993ns') > duration('9007199254740992ns')",
        "duration('1.005s') == duration('1005ms')",
        "duration('1.234s').getMilliseconds() == 234",
        "[duration('-61.5s')].all(d, d.getMilliseconds() == -500)",
        "timestamp('2026-01-01T00:30:00.250+02:00').getMilliseconds() == 250",
        "timestamp('2026-01-01T00:30:00+02:00').getHours() == 22",
        "timestamp('2026-01-01T00:30:00' + '+02:00').getFullYear() == 2025",
        "(timestamp('2026-01-01T00:30:00+02:00') + duration('1h')).getDate() == 31",
        "timestamp(0).getHours('02:00') == 2 && timestamp(0).getMinutes('-00:15') == 45",
        "has(request.intent) && has(agent.model_name) && has(agent.metadata)",
        "!has(agent.framework) && !has(request.trusted_issuer) && !has(request.delegation.subject)",
        "double('1e3') == double(1000) && double('Infinity') > 1e308",
        r"'7'.matches(r'^\d$') && !'\u0667'.matches(r'\d') && '\u0667'.matches(r'^\D$')",
        r"!'é'.matches(r'\w') && !'é'.matches(r'[\w-]') && 'é'.matches(r'^[^\w]$')",
        r"!'\u00a0'.matches(r'\s') && !'\v'.matches(r'\s') && ' '.matches(r'^\s$')",
        r"'éadmin'.matches(r'\badmin\b') && !'éadmin'.matches(r'\Badmin')",
        r"'a]-'.matches(r'^[]a-]{3}$') && 'α'.matches(r'^\p{Greek}{1,2}?$')",
    ] {
        let condition = compile(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(evaluate(&condition), Ok(true), "{text}");
    }
}

#[test]
fn timestamps_span_the_years_1_to_9999_in_every_zone() {
    const FIRST: &str = "timestamp('0001-01-01T00:00:00Z')";
    const LAST: &str = "timestamp('9999-12-31T23:59:59.999999999Z')";

    for text in [
        format!("string({FIRST}) == '0001-01-01T00:00:00Z' && int({FIRST}) == -62135596800"),
        format!("string({LAST}) == '9999-12-31T23:59:59.999999999Z'"),
        format!("{FIRST}.getFullYear('-00:01') == 0 && {LAST}.getFullYear('Asia/Tokyo') == 10000"),
        format!("{LAST}.getDayOfWeek() == 5 && {LAST}.getDayOfYear('+23:59') == 0"),
        format!("string({FIRST} - {LAST}) == '-315537897599.999999999s'"),
        format!("duration('1s') + {FIRST} == timestamp('0000-12-31t23:00:01-01:00')"),
        "int(timestamp('1969-12-31T23:59:59.5Z')) == -1".to_owned(),
        "string(duration('10s')) == '10s' && string(duration('-500ms')) == '-0.5s'".to_owned(),
    ] {
        assert_eq!(evaluate(&compile(&text).expect(&text)), Ok(true), "{text}");
    }
    for text in [
        format!("{LAST} + duration('1ns') > now"),
        format!("{FIRST} - duration('1ns') < now"),
        format!("({LAST} - {FIRST}) + duration('20000h') > duration('0')"),
    ] {
        assert!(evaluate(&compile(&text).expect(&text)).is_err(), "{text}");
    }
}

#[test]
fn working_hours_follow_the_current_rules_of_a_zone() {
    let text = "timestamp('2027-01-11T18:30:00-07:00').getHours('America/Vancouver') == 18";
    assert_eq!(evaluate(&compile(text).expect(text)), Ok(true));
}

#[test]
fn invalid_string_is_rejected_as_a_literal_and_fails_at_runtime_otherwise() {
    let durations = [
        "1h30", "2months", "5min", "1h ", "1h 30m", "1d", "", "-", "h", ".s", "1..s", "1e3s",
        "1h-30m", "--1h", "infs", "00", "2562048h",
    ];
    let timestamps = [
        "2026-01-01 00:00:00Z",
        "2026-01-01T00:00:00",
        "2026-01-01_00:00:00Z",
        "2016-12-31T23:59:60Z",
        "9999-12-31T23:59:59-00:01",
        "2026-01-01T00:00:00\u{2212}02:00",
        "0001-01-01T00:00:00+01:00",
    ];
    for (function, texts) in
        [("duration", &durations[..]), ("timestamp", &timestamps), ("double", &["1e999", "1x"])]
    {
        for text in texts {
            let rejected = compile(&format!("string({function}('{text}')) == ''")).expect_err(text);
            assert!(rejected.message.contains(&format!("not a valid {function}")), "{rejected}");
            let computed = compile(&format!("string({function}('' + '{text}')) == ''"));
            assert!(evaluate(&computed.expect(text)).is_err(), "{text}");
        }
    }
    for zone in ["", "+2:0", "+02:+0", "+002:00", "+24:00", "02:60", "Z", "utc"] {
        compile(&format!("now.getHours('{zone}') == 1")).expect_err(zone);
    }
}

#[test]
fn regex_that_re2_reads_differently_is_rejected() {
    for pattern in [
        "[a-z&&b]",
        "[a-z--b]",
        "[a~~b]",
        "[a[b]]",
        "[--a]",
        "[]-a]",
        r"\<a\>",
        r"\b{start}a",
        "(?x)a b",
        "(?-u:a)",
        "a*+",
        "a{1001}",
        "a{ 2}",
        "a{02}",
        r"\u0061",
        r"\p{sc=Greek}",
    ] {
        let rejected = compile(&format!("'a'.matches(r'{pattern}')")).expect_err(pattern);
        assert!(rejected.message.contains("RE2"), "{pattern}: {rejected}");
    }
}
