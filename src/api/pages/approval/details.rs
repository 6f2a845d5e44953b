//! Renders what a tool's declaration adds to its arguments: amounts and assumed defaults.

use authrai_node::{call_details::CallDetails, call_summary::string_argument};
use authrai_sys::untrusted::line;
use authrai_token::verbatim::Verbatim;
use maud::{Markup, html};

use super::arguments::{inline, value};

/// Renders a card for each kind of detail that the call has.
pub fn cards(details: &CallDetails) -> Markup {
    html! {
        @if !details.amounts.is_empty() {
            section.card.quote.arguments {
                h2 { "Amounts" }
                dl.facts {
                    @for amount in &details.amounts {
                        dt { (inline(&string_argument(&amount.path))) }
                        dd { (inline(&line(&amount.text))) }
                    }
                }
            }
        }
        @if !details.assumed.is_empty() {
            section.card.quote.arguments {
                h2 { "Assumed defaults" span.muted { ", for arguments that the agent left out" } }
                dl.facts {
                    @for assumed in &details.assumed {
                        dt { (inline(&string_argument(&assumed.path))) }
                        dd { (value(&Verbatim::parse(&assumed.value).unwrap_or(Verbatim::Null), 0)) }
                    }
                }
            }
        }
    }
}
